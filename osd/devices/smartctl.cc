#include "osd/devices/smartctl.h"

#include <algorithm>
#include <charconv>
#include <nlohmann/json.hpp>

namespace cairn::osd {
namespace smartctl {
namespace {

using nlohmann::json;
using Path = std::initializer_list<const char*>;

// Null if a part of the path is missing.
const json& nodeAt(const json& top, Path path) {
  static const json kMissing;
  const json* node = &top;
  for (const char* key : path) {
    const auto found = node->find(key);
    if (found == node->end()) return kMissing;
    node = &*found;
  }
  return *node;
}

SmartData::Figure figureAt(const json& top, Path path) {
  constexpr uint64_t kLargest = 1ull << 48;  // so that sums cannot overflow
  const json& node = nodeAt(top, path);
  if (!node.is_number_unsigned()) return std::nullopt;
  return static_cast<int64_t>(std::min(node.get<uint64_t>(), kLargest));
}

std::string textAt(const json& top, Path path) {
  const json& node = nodeAt(top, path);
  return node.is_string() ? node.get<std::string>() : "";
}

// Some vendors pack several numbers into the raw value. Its text begins with the count: "0 (20)".
SmartData::Figure rawCount(const json& attribute) {
  const std::string text = textAt(attribute, {"raw", "string"});
  int64_t count = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), count).ec != std::errc())
    return std::nullopt;
  return count;
}

// Vendors use the same numbers for different attributes, so the names from smartctl's database
// decide. For a drive that is not in the database, the names of wear attributes are guesses.
void readAta(const json& top, SmartData& smart) {
  constexpr std::string_view kLifeLeft[] = {"Wear_Leveling_Count", "Media_Wearout_Indicator",
                                            "Percent_Lifetime_Remain"};
  const bool known = nodeAt(top, {"in_smartctl_database"}) == true;
  for (const json& attribute : nodeAt(top, {"ata_smart_attributes", "table"})) {
    const std::string name = textAt(attribute, {"name"});
    const auto id = figureAt(attribute, {"id"}), left = figureAt(attribute, {"value"});
    if (id == 5 && name.starts_with("Reallocate")) smart.reallocated = rawCount(attribute);
    if (name == "Current_Pending_Sector") smart.pending = rawCount(attribute);
    if (id == 187 && name.contains("Uncorrect")) smart.mediaErrors = rawCount(attribute);
    // Attribute 230 has one of these names too, but counts upwards.
    if (known && id != 230 && std::ranges::count(kLifeLeft, name) != 0 && left > 0 && left <= 100)
      smart.wearPercent = 100 - *left;
  }
  for (const json& page : nodeAt(top, {"ata_device_statistics", "pages"}))
    for (const json& entry : nodeAt(page, {"table"}))
      if (textAt(entry, {"name"}) == "Percentage Used Endurance Indicator")
        if (const auto used = figureAt(entry, {"value"})) smart.wearPercent = used;
}

void readNvme(const json& top, SmartData& smart) {
  const json& log = nodeAt(top, {"nvme_smart_health_information_log"});
  smart.wearPercent = figureAt(log, {"percentage_used"});
  smart.mediaErrors = figureAt(log, {"media_errors"});
}

void readScsi(const json& top, SmartData& smart) {
  smart.wearPercent = figureAt(top, {"scsi_percentage_used_endurance_indicator"});
  smart.reallocated = figureAt(top, {"scsi_grown_defect_list"});
  smart.pending = figureAt(top, {"scsi_pending_defects", "count"});
  for (const char* kind : {"read", "write", "verify"})
    if (const auto n = figureAt(top, {"scsi_error_counter_log", kind, "total_uncorrected_errors"}))
      smart.mediaErrors = smart.mediaErrors.value_or(0) + *n;
}

DiskDevice readDevice(const json& top) {
  DiskDevice device{
      {.model = textAt(top, {"model_name"}), .serial = textAt(top, {"serial_number"})}};
  if (device.label.model.empty()) device.label.model = textAt(top, {"scsi_model_name"});
  const json& passed = nodeAt(top, {"smart_status", "passed"});
  if (!passed.is_boolean()) return device;
  SmartData smart{.failed = !passed.get<bool>()};
  // SCSI devices without a sensor report 0.
  if (const auto celsius = figureAt(top, {"temperature", "current"}); celsius > 0)
    smart.celsius = celsius;
  const std::string protocol = textAt(top, {"device", "protocol"});
  if (protocol == "ATA") readAta(top, smart);
  if (protocol == "NVMe") readNvme(top, smart);
  if (protocol == "SCSI") readScsi(top, smart);
  device.smart = smart;
  return device;
}

}  // namespace
}  // namespace smartctl

DiskDevice parseSmartctl(const std::string& text) {
  return smartctl::readDevice(nlohmann::json::parse(text, nullptr, false));
}

}  // namespace cairn::osd
