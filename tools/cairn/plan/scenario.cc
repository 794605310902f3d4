#include "tools/cairn/plan/scenario.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <ranges>

#include "common/base/text.h"
#include "common/base/units.h"
#include "common/config/config.h"
#include "tools/cairn/osd_selection.h"
#include "tools/cairn/pool_set.h"

namespace cairn::tools {
namespace {

std::vector<std::string> commaParts(std::string_view text) {
  std::vector<std::string> parts;
  for (const auto part : std::views::split(text, ',')) parts.emplace_back(part.begin(), part.end());
  if (parts.empty()) parts.emplace_back();
  return parts;
}

// Returns 0 if `text` is not a number.
uint32_t numberOrZero(std::string_view text) {
  uint32_t number = 0;
  return std::from_chars(text.begin(), text.end(), number).ptr == text.end() ? number : 0;
}

// Returns "" unless `part` begins with `key`.
std::string valueAfter(std::string_view key, const std::string& part) {
  return part.starts_with(key) ? part.substr(key.size()) : "";
}

Result<std::vector<uint32_t>> osdsNamed(const std::vector<std::string>& values,
                                        const ClusterMap& map) {
  std::vector<uint32_t> ids;
  for (const std::string& value : values)
    for (const std::string& part : commaParts(value)) {
      OsdSelection selection{.host = valueAfter("host=", part), .rack = valueAfter("rack=", part)};
      if (const uint32_t id = numberOrZero(part.starts_with("osd.") ? part.substr(4) : part);
          id != 0)
        selection.ids = {id};
      if (selection.empty())
        return fail(Errc::kInvalid,
                    "name OSDs by their number, or as host=NAME or rack=NAME, not '" + part + "'");
      const auto selected = selectedOsds(selection, map);
      TRY(selected);
      ids.insert(ids.end(), selected->begin(), selected->end());
    }
  return ids;
}

// Disks are sold in decimal units, so this also accepts GB and TB.
Result<uint64_t> parseDiskSize(std::string text) {
  const bool tera = text.ends_with("TB");
  if (!tera && !text.ends_with("GB")) return parseBytes(text);
  const auto binary = parseBytes(text.insert(text.size() - 1, "i"));
  TRY(binary);
  return static_cast<uint64_t>(static_cast<double>(*binary) *
                               std::pow(1000.0 / 1024, tera ? 4 : 3));
}

// Takes the class and the rack from the present OSDs, if they leave no doubt.
Result<void> completeNewOsd(OsdEntry& osd, bool hasClass, const ClusterMap& map) {
  std::set<schema::DeviceClass> classes;
  for (const auto& [id, other] : map.osds) {
    if (other.deviceClass != schema::DeviceClass::CLOUD) classes.insert(other.deviceClass);
    if (osd.rack.empty() && other.host == osd.host) osd.rack = other.rack;
  }
  if (!hasClass && classes.size() != 1)
    return fail(Errc::kInvalid, "append ,class=ssd or ,class=hdd");
  if (!hasClass) osd.deviceClass = *classes.begin();
  if (osd.rack.empty() &&
      std::ranges::any_of(map.osds, [](const auto& o) { return !o.second.rack.empty(); }))
    return fail(Errc::kInvalid, "this cluster has racks: append ,rack=NAME");
  return {};
}

// `host` is the default.
Result<std::vector<OsdEntry>> newOsdsOf(const std::string& value, std::string host,
                                        const ClusterMap& map) {
  constexpr uint32_t kMostDisks = 1000;
  constexpr uint64_t kLargestDisk = uint64_t{1} << 50;
  const Error malformed(
      Errc::kInvalid,
      "give [COUNTx]SIZE[,class=CLASS][,host=NAME][,rack=NAME], such as 4x8TiB,class=hdd");
  const std::vector<std::string> parts = commaParts(value);
  const size_t times = parts[0].find('x');
  const bool several = times != std::string::npos;
  const uint32_t count = several ? numberOrZero(parts[0].substr(0, times)) : 1;
  const auto size = parseDiskSize(parts[0].substr(several ? times + 1 : 0));
  if (!size) return fail(malformed);
  if (count == 0 || count > kMostDisks || *size < kChunkSize || *size > kLargestDisk)
    return fail(Errc::kInvalid, "give 1 to 1000 disks of 64MiB to 1024TiB");
  OsdEntry osd;
  osd.host = std::move(host);
  osd.bytesTotal = *size;
  bool hasClass = false;
  for (const std::string& part : parts | std::views::drop(1)) {
    if (const auto named = classNamed(valueAfter("class=", part))) {
      osd.deviceClass = *named;
      hasClass = true;
    } else if (!valueAfter("host=", part).empty()) {
      osd.host = valueAfter("host=", part);
    } else if (!valueAfter("rack=", part).empty()) {
      osd.rack = valueAfter("rack=", part);
    } else {
      return fail(malformed);
    }
  }
  TRY(completeNewOsd(osd, hasClass, map));
  return std::vector(count, osd);
}

Result<void> writeAdded(const std::vector<std::string>& values, const ClusterMap& map,
                        schema::Plan::Builder plan) {
  std::vector<OsdEntry> all;
  for (size_t i = 0; i < values.size(); ++i) {
    const auto osds = newOsdsOf(values[i], "(new " + std::to_string(i + 1) + ")", map);
    if (!osds)
      return fail(Errc::kInvalid, "--add " + quotedName(values[i]) + ": " + osds.error().message);
    all.insert(all.end(), osds->begin(), osds->end());
  }
  auto added = plan.initAdded(static_cast<uint32_t>(all.size()));
  for (uint32_t i = 0; i < added.size(); ++i) {
    added[i].setHost(all[i].host);
    added[i].setRack(all[i].rack);
    added[i].setDeviceClass(all[i].deviceClass);
    added[i].setBytesTotal(all[i].bytesTotal);
  }
  return {};
}

Result<void> writePoolChange(const std::string& value, schema::PoolSet::Builder change) {
  const size_t colon = value.find(':');
  if (colon == std::string::npos)
    return fail(
        Errc::kInvalid,
        "--set takes POOL:SETTING[,SETTING...], such as default:replicas=3, not '" + value + "'");
  change.setName(value.substr(0, colon));
  const auto parsed = parsePoolSettings(commaParts(value.substr(colon + 1)), change);
  if (!parsed) return fail(Errc::kInvalid, "--set takes " + parsed.error().message);
  return {};
}

}  // namespace

Result<void> writeScenario(const Scenario& scenario, const ClusterMap& map,
                           schema::Plan::Builder plan) {
  const auto lost = osdsNamed(scenario.lose, map), out = osdsNamed(scenario.out, map),
             in = osdsNamed(scenario.in, map);
  TRY(lost);
  TRY(out);
  TRY(in);
  plan.setLost(kj::arrayPtr(lost->data(), lost->size()));
  auto osds = plan.initOsds(static_cast<uint32_t>(out->size() + in->size()));
  for (uint32_t i = 0; i < osds.size(); ++i) {
    osds[i].setId(i < out->size() ? (*out)[i] : (*in)[i - out->size()]);
    osds[i].setSetIn(true);
    osds[i].setIn(i >= out->size());
  }
  auto pools = plan.initPools(static_cast<uint32_t>(scenario.set.size()));
  for (uint32_t i = 0; i < pools.size(); ++i) TRY(writePoolChange(scenario.set[i], pools[i]));
  return writeAdded(scenario.add, map, plan);
}

}  // namespace cairn::tools
