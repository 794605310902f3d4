#include "tools/cairn/speed/bench_report.h"

#include <cinttypes>
#include <cstdio>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"

namespace cairn::tools::speed {

namespace {

double secondsOf(const BenchResult& r) {
  return std::chrono::duration<double>(r.elapsed).count();
}

double perSecond(const BenchResult& r) {
  return static_cast<double>(r.latencies.count()) / secondsOf(r);
}

nlohmann::json resultJson(const BenchResult& r) {
  nlohmann::json j = {{"count", r.latencies.count()},
                      {"seconds", secondsOf(r)},
                      {"per_second", perSecond(r)},
                      {"bytes_per_second", perSecond(r) * static_cast<double>(r.bytesEach)},
                      {"median_us", microseconds(r.latencies.quantile(0.5))},
                      {"p99_us", microseconds(r.latencies.quantile(0.99))}};
  if (r.cold) j["cold"] = *r.cold;
  return j;
}

}  // namespace

BenchReport::BenchReport(std::string directory, uint32_t threads, bool json)
    : directory_(std::move(directory)), threads_(threads), json_(json) {
  if (json_) return;
  std::printf("%-28s %10s %-5s %9s %9s  %s\n", "TEST", "RATE", "", "MEDIAN", "99%", "CACHE");
  std::fflush(stdout);
}

void BenchReport::add(const BenchResult& r) {
  results_.push_back(r);
  if (json_) return;
  const double rate = perSecond(r);
  std::printf("%-28s %10.*f %-5s %9s %9s%s\n", r.title, rate < 100 ? 1 : 0, rate,
              r.bytesEach == kMiB ? "MiB/s" : "/s", latencyText(r.latencies.quantile(0.5)).c_str(),
              latencyText(r.latencies.quantile(0.99)).c_str(),
              !r.cold   ? ""
              : *r.cold ? "  cold"
                        : "  may be warm");
  std::fflush(stdout);
}

void BenchReport::finish(uint64_t sizeBytes, uint64_t files,
                         const std::vector<std::string>& notes) const {
  if (json_) {
    nlohmann::json j = {
        {"threads", threads_}, {"size_bytes", sizeBytes}, {"files", files}, {"notes", notes}};
    setName(j, "directory", directory_);
    for (const BenchResult& r : results_) j["tests"][r.key] = resultJson(r);
    return printJson(j);
  }
  std::printf("\n%s: --threads %u, %s in large files, %" PRIu64 " small files; reads verified.\n",
              quotedName(directory_).c_str(), threads_, formatBytes(sizeBytes).c_str(), files);
  for (const std::string& note : notes) std::puts(note.c_str());
}

}  // namespace cairn::tools::speed
