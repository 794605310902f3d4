// Prints a Forecast.
#include <iostream>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/config/config.h"
#include "tools/cairn/output.h"
#include "tools/cairn/plan/forecast.h"
#include "tools/cairn/pool_show.h"

namespace cairn::tools {
namespace {

uint64_t bytesToMove(const Forecast& f) {
  uint64_t sum = 0;
  for (const auto& [id, bytes] : f.receives) sum += bytes;
  return sum;
}

const char* plannedState(const Forecast& f, const OsdEntry& osd) {
  if (f.before.osd(osd.id) == nullptr) return "new";
  if (!osd.up) return "lost";
  return osd.in ? "in" : "out";
}

nlohmann::json forecastJson(const Forecast& f) {
  using nlohmann::json;
  json j = {{"bytes_to_move", bytesToMove(f)},
            {"problems", f.problems},
            {"notes", f.notes},
            {"osds", json::array()},
            {"pools", json::array()}};
  for (const auto& [id, osd] : f.after.osds) {
    const OsdEntry* old = f.before.osd(id);
    j["osds"].push_back({{"id", id.value},
                         {"host", osd.host},
                         {"class", className(osd.deviceClass)},
                         {"state", plannedState(f, osd)},
                         {"bytes_total", osd.bytesTotal},
                         {"bytes_used_now", old == nullptr ? 0 : old->bytesUsed},
                         {"bytes_used", osd.bytesUsed},
                         {"bytes_to_receive", f.receives.at(id)}});
  }
  for (const auto& [id, pool] : f.after.pools) {
    const Pool* old = f.before.pool(id);
    j["pools"].push_back(
        {{"name", pool.name},
         {"redundancy", pool.redundancy()},
         {"bytes_free_now", old == nullptr ? 0 : capacity(f.before, *old).bytesFree}});
    addPoolDetails(f.after, pool, j["pools"].back());
  }
  return j;
}

void printPlannedOsds(const Forecast& f) {
  const auto use = [](const OsdEntry* osd) {
    return osd == nullptr || osd->bytesTotal == 0
               ? "-"
               : std::to_string(osd->bytesUsed * 100 / osd->bytesTotal) + " %";
  };
  std::vector<std::vector<std::string>> rows = {
      {"OSD", "HOST", "CLASS", "STATE", "SIZE", "USE NOW", "AFTER", "RECEIVES"}};
  for (const auto& [id, osd] : f.after.osds)
    rows.push_back({std::to_string(id.value), osd.host, className(osd.deviceClass),
                    plannedState(f, osd), formatBytes(osd.bytesTotal), use(f.before.osd(id)),
                    use(osd.up ? &osd : nullptr),
                    f.receives.at(id) == 0 ? "-" : formatBytes(f.receives.at(id))});
  printTable(rows);
}

void printPlannedPools(const Forecast& f) {
  std::vector<std::vector<std::string>> rows = {
      {"POOL", "REDUNDANCY", "FREE NOW", "AFTER", "MAY THEN FAIL WITHOUT DATA LOSS"}};
  for (const auto& [id, pool] : f.after.pools) {
    const Pool* old = f.before.pool(id);
    rows.push_back({pool.name, pool.redundancy(),
                    old == nullptr ? "-" : formatBytes(capacity(f.before, *old).bytesFree),
                    formatBytes(capacity(f.after, pool).bytesFree),
                    toleranceText(f.after, pool, &Tolerance::withoutLoss)});
  }
  printTable(rows);
}

}  // namespace

void printForecast(const Forecast& forecast, bool asJson) {
  if (asJson) return printJson(forecastJson(forecast));
  printPlannedOsds(forecast);
  std::cout << "\n";
  printPlannedPools(forecast);
  const uint64_t bytes = bytesToMove(forecast);
  std::cout << "\n"
            << (bytes == 0 ? "no data" : "about " + formatBytes(bytes))
            << " would move; nothing was changed\n";
  for (const std::string& note : forecast.notes) std::cout << "note: " << note << "\n";
  for (const std::string& problem : forecast.problems)
    std::cout << "problem: " << printable(problem) << "\n";
}

}  // namespace cairn::tools
