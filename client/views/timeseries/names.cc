#include "client/views/timeseries/names.h"

#include <xxhash.h>

#include <chrono>
#include <cstdio>

#include "client/views/timeseries/batch.h"
#include "common/base/units.h"

namespace cairn::client::views::timeseries {

namespace {

// Requires: no character of `special` is above '='.
void escape(std::string_view text, std::string_view special, std::string& to) {
  constexpr char kDigits[] = "0123456789ABCDEF";
  for (const char c : text) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= 0x20 && byte != 0x7f && (byte > '=' || !special.contains(c))) {
      to.push_back(c);
    } else {
      to.push_back('%');
      to.push_back(kDigits[byte >> 4]);
      to.push_back(kDigits[byte & 15]);
    }
  }
}

std::string shortened(std::string name, std::string_view whole) {
  if (name.size() <= kMaxNameBytes) return name;
  char hash[18];
  std::snprintf(hash, sizeof hash, "~%016llx",
                static_cast<unsigned long long>(XXH3_64bits(whole.data(), whole.size())));
  size_t keep = kMaxNameBytes - 17;
  while ((static_cast<unsigned char>(name[keep]) & 0xc0) == 0x80) --keep;  // whole characters
  return name.substr(0, keep) + hash;
}

}  // namespace

std::string metricDirectory(std::string_view metric) {
  std::string out;
  escape(metric, "./%", out);
  return shortened(std::move(out), metric);
}

std::string seriesDirectory(std::string_view series) {
  std::string out;
  for (const Label& l : labelsOf(series)) {
    if (!out.empty()) out.push_back(',');
    escape(l.name, ",=/%", out);
    out.push_back('=');
    escape(l.value, ",=/%", out);
  }
  if (out.empty()) out = "{}";
  return shortened(std::move(out), series);
}

std::string seriesPath(std::string_view series) {
  return metricDirectory(metricOf(series)) + '/' + seriesDirectory(series);
}

std::string dayName(int32_t day) {
  const std::chrono::year_month_day date{std::chrono::sys_days{std::chrono::days{day}}};
  char text[32];
  std::snprintf(text, sizeof text, "%04d-%02u-%02u", static_cast<int>(date.year()),
                static_cast<unsigned>(date.month()), static_cast<unsigned>(date.day()));
  return text;
}

std::optional<int32_t> parseDay(std::string_view name) {
  int year = 0;
  unsigned month = 0, day = 0;
  if (name.size() != 10 ||
      std::sscanf(std::string(name).c_str(), "%4d-%2u-%2u", &year, &month, &day) != 3)
    return {};
  const std::chrono::year_month_day date{std::chrono::year{year}, std::chrono::month{month},
                                         std::chrono::day{day}};
  if (!date.ok()) return {};
  const auto number = static_cast<int32_t>(std::chrono::sys_days{date}.time_since_epoch().count());
  if (dayName(number) != name) return {};
  return number;
}

}  // namespace cairn::client::views::timeseries
