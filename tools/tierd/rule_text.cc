#include "tools/tierd/rule_text.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "common/config/config.h"

namespace cairn::tiering {
namespace {

struct AgeUnit {
  std::string_view name;
  Duration length;
  bool shown = true;
};
constexpr AgeUnit kAgeUnits[] = {
    {"y", 365 * 24h, false}, {"w", 7 * 24h, false}, {"d", 24h}, {"h", 1h},
    {"min", 1min},           {"m", 1min, false},    {"s", 1s},  {"ms", 1ms}};

// Rounded down to a unit that it holds at least twice.
std::string roughAge(WallNs since, WallNs now) {
  const Duration age(now - std::clamp(since, now - kLongestAge.count(), now));
  for (const AgeUnit& unit : kAgeUnits)
    if (unit.shown && age >= 2 * unit.length) return ageText(age - age % unit.length);
  return "0s";
}

Result<void> setStageField(NamedStage& out, std::string_view key, std::string_view value) {
  if (key == "pool") {
    out.pool = value;
  } else if (key == "after") {
    auto age = parseAge(value);
    TRY(age);
    out.stage.after = *age;
  } else if (key == "by") {
    if (value != "atime" && value != "mtime")
      return fail(Errc::kInvalid, "by= must be atime or mtime");
    out.stage.byMtime = value == "mtime";
  } else if (key == "larger") {
    auto bytes = parseBytes(value);
    if (!bytes) return fail(Errc::kInvalid, "larger= is " + bytes.error().message);
    out.stage.largerBytes = *bytes;
  } else {
    return fail(Errc::kInvalid,
                "'" + std::string(key) + "' is not one of pool=, after=, by=, larger=");
  }
  return {};
}

}  // namespace

Result<Duration> parseAge(std::string_view text) {
  if (text == "0") return Duration();
  double number = -1;
  const char* end = text.data() + text.size();
  const std::string_view name(
      std::from_chars(text.data(), end, number, std::chars_format::fixed).ptr, end);
  for (const AgeUnit& unit : kAgeUnits) {
    const double ms = number * static_cast<double>(unit.length / 1ms);
    if (unit.name == name && ms >= 0 && ms <= static_cast<double>(kLongestAge / 1ms))
      return std::llround(ms) * Duration(1ms);
  }
  return fail(Errc::kInvalid,
              "'" + std::string(text) +
                  "' is not a time up to 100y; write a number with s, min, h, d, w or y, like 30d");
}

Result<NamedStage> parseStage(std::string_view text) {
  const auto wrong = [text](const std::string& why) {
    return fail(Errc::kInvalid, "--stage " + std::string(text) + ": " + why);
  };
  NamedStage out;
  std::set<std::string_view> keys;
  for (size_t at = 0; at <= text.size();) {
    const std::string_view field = text.substr(at, text.find(',', at) - at);
    at += field.size() + 1;
    const std::string_view key = field.substr(0, field.find('='));
    if (!keys.insert(key).second) return wrong(std::string(key) + "= is given twice");
    auto set = setStageField(out, key, field.substr(std::min(key.size() + 1, field.size())));
    if (!set) return wrong(set.error().message);
  }
  if (out.pool.empty()) return wrong("it names no pool; add pool=NAME");
  return out;
}

std::string poolText(const ClusterMap& map, PoolId id) {
  const Pool* pool = map.pool(id);
  return pool != nullptr ? pool->name : "#" + std::to_string(id.value);
}

std::string ageText(Duration age) {
  for (const AgeUnit& unit : kAgeUnits)
    if (unit.shown && age != 0s && age % unit.length == 0s)
      return std::to_string(age / unit.length) + std::string(unit.name);
  return "0s";
}

std::string stageText(const ClusterMap& map, const Stage& stage) {
  std::string text = "pool=" + poolText(map, stage.pool);
  if (stage.after != 0s)
    text += ",after=" + ageText(stage.after) + (stage.byMtime ? ",by=mtime" : ",by=atime");
  if (stage.largerBytes == 0) return text;
  for (auto [unit, name] : {std::pair(kGiB, "GiB"), {kMiB, "MiB"}, {kKiB, "KiB"}})
    if (stage.largerBytes % unit == 0)
      return text + ",larger=" + std::to_string(stage.largerBytes / unit) + name;
  return text + ",larger=" + std::to_string(stage.largerBytes);
}

const char* reasonName(Reason reason) {
  constexpr const char* kNames[] = {"pin", "room", "heat", "age", "rule", "migration", "duplicate"};
  return kNames[static_cast<size_t>(reason)];
}

std::string reasonText(const Move& move, WallNs now) {
  const std::string idle = (move.to.byMtime ? "not modified for " : "not used for ") +
                           roughAge(move.file.usedNs(move.to.byMtime), now);
  switch (move.reason) {
    case Reason::kPin:
      return "pinned or recalled";
    case Reason::kRoom:
      return "its pool is above the high mark; " + idle;
    case Reason::kHeat:
      return "read often";
    case Reason::kAge:
      if (move.to.after == 0s) return "larger than " + formatBytes(move.to.largerBytes);
      return idle + " (after=" + ageText(move.to.after) +
             (move.to.byMtime ? ",by=mtime)" : ",by=atime)");
    case Reason::kMigration:
      return "its pool is being emptied";
    case Reason::kDuplicate:
      return "its data is stored twice";
    case Reason::kStray:
      break;
  }
  return "the rule does not name its pool";
}

}  // namespace cairn::tiering
