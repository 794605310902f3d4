#include "tools/cairn/speed/trace_summary.h"

#include <algorithm>
#include <cinttypes>
#include <cstdio>

#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"

namespace cairn::tools::speed {

namespace {

constexpr size_t kMostKeys = 20'000;
constexpr size_t kShownKeys = 10;

std::string dataText(uint64_t bytes) {
  return bytes == 0 ? "-" : formatBytes(bytes);
}

void printLoad(const auto& load, const std::string& what) {
  std::printf("%9s %9" PRIu64 " %10s  %s\n", latencyText(load.total).c_str(), load.count,
              dataText(load.bytes).c_str(), what.c_str());
}

nlohmann::json loadJson(const auto& load) {
  return {{"count", load.count}, {"bytes", load.bytes}, {"total_us", microseconds(load.total)}};
}

}  // namespace

template <class Key>
void Busiest<Key>::add(const Key& key, Duration latency, uint64_t bytes) {
  if (loads_.size() >= kMostKeys) {
    const auto kept = top(kMostKeys / 2);
    loads_ = {kept.begin(), kept.end()};
  }
  Load& load = loads_[key];
  ++load.count;
  load.bytes += bytes;
  load.total += latency;
}

template <class Key>
auto Busiest<Key>::top(size_t count) const -> std::vector<std::pair<Key, Load>> {
  std::vector<std::pair<Key, Load>> all(loads_.begin(), loads_.end());
  std::ranges::sort(all, std::greater(), [](const auto& one) { return one.second.total; });
  all.resize(std::min(count, all.size()));
  return all;
}

void TraceSummary::add(const TraceEvent& e, const std::string& path) {
  const Duration latency(e.latencyNs);
  const uint64_t bytes = e.doneBytes == e.kNone ? 0 : e.doneBytes;
  ++requests_;
  Operation& op = operations_[client::traceOpName(e.opcode)];
  op.latencies.record(latency);
  op.errors += e.error != 0 ? 1 : 0;
  op.bytes += bytes;
  processes_.add({e.pid, e.program}, latency, bytes);
  files_.add(path, latency, bytes);
}

auto TraceSummary::sortedOperations() const -> std::vector<std::pair<std::string_view, Operation>> {
  std::vector<std::pair<std::string_view, Operation>> all(operations_.begin(), operations_.end());
  std::ranges::sort(all, std::greater(), [](const auto& op) { return op.second.latencies.total; });
  return all;
}

void TraceSummary::printTables(Duration length, uint64_t dropped) const {
  std::printf("%" PRIu64 " request%s in %s", requests_, requests_ == 1 ? "" : "s",
              latencyText(length).c_str());
  if (dropped != 0) std::printf("; %" PRIu64 " more were dropped", dropped);
  std::printf("\n");
  if (requests_ == 0) return;
  std::printf("\n%-15s %9s %7s %9s %9s %9s %9s %10s\n", "OPERATION", "COUNT", "ERRORS", "TOTAL",
              "MEDIAN", "99%", "LONGEST", "DATA");
  for (const auto& [name, op] : sortedOperations()) {
    const Latencies& l = op.latencies;
    std::printf("%-15s %9" PRIu64 " %7" PRIu64, std::string(name).c_str(), l.count(), op.errors);
    for (Duration time : {l.total, l.quantile(0.5), l.quantile(0.99), l.longest})
      std::printf(" %9s", latencyText(time).c_str());
    std::printf(" %10s\n", dataText(op.bytes).c_str());
  }
  std::printf("\n%9s %9s %10s  PROCESS\n", "TOTAL", "COUNT", "DATA");
  for (const auto& [process, load] : processes_.top(kShownKeys)) {
    const auto& [pid, program] = process;
    printLoad(load,
              pid == 0 ? "none: the kernel itself"
                       : std::to_string(pid) + " " + (program.empty() ? "-" : quotedName(program)));
  }
  std::printf("\n%9s %9s %10s  FILE\n", "TOTAL", "COUNT", "DATA");
  for (const auto& [path, load] : files_.top(kShownKeys)) printLoad(load, quotedName(path));
}

void TraceSummary::printAsJson(Duration length, uint64_t dropped) const {
  auto operations = nlohmann::json::array(), processes = operations, files = operations;
  for (const auto& [name, op] : sortedOperations())
    operations.push_back({{"op", name},
                          {"count", op.latencies.count()},
                          {"errors", op.errors},
                          {"bytes", op.bytes},
                          {"total_us", microseconds(op.latencies.total)},
                          {"median_us", microseconds(op.latencies.quantile(0.5))},
                          {"p99_us", microseconds(op.latencies.quantile(0.99))},
                          {"longest_us", microseconds(op.latencies.longest)}});
  for (const auto& [process, load] : processes_.top(kShownKeys)) {
    processes.push_back(loadJson(load));
    processes.back()["pid"] = process.first;
    setName(processes.back(), "program", process.second);
  }
  for (const auto& [path, load] : files_.top(kShownKeys)) {
    files.push_back(loadJson(load));
    setName(files.back(), "path", path);
  }
  printJson({{"seconds", std::chrono::duration<double>(length).count()},
             {"requests", requests_},
             {"dropped", dropped},
             {"operations", operations},
             {"processes", processes},
             {"files", files}});
}

}  // namespace cairn::tools::speed
