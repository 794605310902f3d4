#include "client/views/timeseries/settings.h"

#include <charconv>
#include <nlohmann/json.hpp>
#include <set>

#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

namespace {

struct Unit {
  std::string_view name;
  uint64_t factor;
};
using Units = std::span<const Unit>;  // the largest first

constexpr Unit kTimeUnits[] = {
    {"y", 365 * kDayMs}, {"w", 7 * kDayMs}, {"d", kDayMs}, {"h", kHourMs},
    {"m", 60'000},       {"s", 1000},       {"ms", 1}};
// Without "m": 6m could mean months, and a wrong guess deletes data.
constexpr Units kAgeUnits = Units(kTimeUnits).first(4);
constexpr Unit kSizeUnits[] = {
    {"TiB", 1024 * kGiB}, {"GiB", kGiB}, {"MiB", kMiB}, {"KiB", kKiB}, {"B", 1}};
constexpr Unit kNoUnit[] = {{"", 1}};
constexpr std::string_view kUnlimitedWord = "unlimited";

struct SettingKey {
  std::string_view name;
  uint64_t Settings::* field;
  Units units;
  uint64_t least, most;
};

constexpr SettingKey kSettingKeys[] = {
    {"retention", &Settings::retentionMs, kAgeUnits, kHourMs, kUnlimited},
    {"rollup_retention", &Settings::rollupRetentionMs, kAgeUnits, kHourMs, kUnlimited},
    {"max_size", &Settings::maxBytes, kSizeUnits, kKiB, kUnlimited},
    {"max_future", &Settings::maxFutureMs, kAgeUnits, kHourMs, 300 * 365 * kDayMs},
    {"max_series", &Settings::maxSeries, kNoUnit, 1, 100'000'000},
    {"max_labels", &Settings::maxLabels, kNoUnit, 0, kMaxLabels},
    {"max_name_bytes", &Settings::maxNameBytes, kNoUnit, 2, kMaxSeriesNameBytes},
    {"cache_size", &Settings::cacheBytes, kSizeUnits, 8 * kMiB, kGiB},
    {"query_timeout", &Settings::queryTimeoutMs, kTimeUnits, 1, 600'000},
    {"query_memory", &Settings::queryBytes, kSizeUnits, kKiB, kGiB},
};

std::optional<uint64_t> parseQuantity(std::string_view text, Units units) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.begin(), text.end(), number);
  const auto unit = std::ranges::find(units, std::string_view(end, text.end()), &Unit::name);
  if (error != std::errc{} || unit == units.end() || number > kUnlimited / unit->factor) return {};
  return number * unit->factor;
}

std::string quantityAsJson(uint64_t value, Units units) {
  if (value == kUnlimited) return '"' + std::string(kUnlimitedWord) + '"';
  while (units.size() > 1 && value % units.front().factor != 0) units = units.subspan(1);
  const std::string text = std::to_string(value / units.front().factor).append(units.front().name);
  return units.front().name.empty() ? text : '"' + text + '"';
}

template <class List>
std::string namesIn(const List& list) {
  std::string names;
  for (const auto& item : list) names.append(names.empty() ? "" : ", ").append(item.name);
  return names;
}

Result<void> applySetting(const std::string& name, const nlohmann::json& value, Settings& to) {
  const auto* key = std::ranges::find(kSettingKeys, name, &SettingKey::name);
  if (key == std::end(kSettingKeys))
    return fail(Errc::kInvalid,
                "'" + name + "' is not a setting; the settings are " + namesIn(kSettingKeys));
  std::string text;
  if (value.is_string()) text = value.get<std::string>();
  if (value.is_number_unsigned()) text = std::to_string(value.get<uint64_t>());
  const auto number = text == kUnlimitedWord ? kUnlimited : parseQuantity(text, key->units);
  if (!number || *number < key->least || *number > key->most)
    return fail(
        Errc::kInvalid,
        name + " must be a whole number from " + quantityAsJson(key->least, key->units) + " to " +
            quantityAsJson(key->most, key->units) +
            (key->units.size() > 1 ? ", with one of the units " + namesIn(key->units) : ""));
  to.*key->field = *number;
  return {};
}

}  // namespace

std::optional<uint64_t> parseDurationMs(std::string_view text) {
  return parseQuantity(text, kTimeUnits);
}

Result<Settings> parseSettings(std::string_view json) {
  using Json = nlohmann::json;
  if (!isText(json)) return fail(Errc::kInvalid, "the file is not UTF-8: convert it with iconv(1)");
  std::multiset<std::string> keys;
  Json object;
  try {
    object = Json::parse(json, [&keys](int, Json::parse_event_t event, Json& parsed) {
      if (event == Json::parse_event_t::key) keys.insert(parsed.get<std::string>());
      return true;
    });
  } catch (const Json::exception& error) {
    const std::string what = error.what();  // begins with the library's code, in brackets
    return fail(Errc::kInvalid, "the file is not JSON:" + what.substr(what.find(']') + 1));
  }
  if (!object.is_object()) return fail(Errc::kInvalid, "the file is not a JSON object");
  Settings settings;
  for (const auto& [name, value] : object.items()) {
    TRY(applySetting(name, value, settings));
    if (keys.count(name) > 1) return fail(Errc::kInvalid, name + " is given twice");
  }
  return settings;
}

std::string formatSettings(const Settings& settings) {
  std::string json;
  for (const SettingKey& key : kSettingKeys)
    json.append(json.empty() ? "{\n  \"" : ",\n  \"")
        .append(key.name)
        .append("\": ")
        .append(quantityAsJson(settings.*key.field, key.units));
  return json + "\n}\n";
}

}  // namespace cairn::client::views::timeseries
