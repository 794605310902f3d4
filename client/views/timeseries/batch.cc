#include "client/views/timeseries/batch.h"

#include <algorithm>
#include <cstring>

namespace cairn::client::views::timeseries {

bool isText(std::string_view bytes) {
  const auto* p = reinterpret_cast<const unsigned char*>(bytes.data());
  const auto* const end = p + bytes.size();
  while (p < end) {
    const unsigned char c = *p++;
    if (c == 0) return false;
    if (c < 0x80) continue;
    const int more = c >= 0xf0 ? 3 : c >= 0xe0 ? 2 : 1;
    if (c < 0xc2 || c > 0xf4 || end - p < more) return false;
    uint32_t code = c & (0x3fu >> more);
    for (int i = 0; i < more; ++i, ++p) {
      if ((*p & 0xc0) != 0x80) return false;
      code = code << 6 | (*p & 0x3f);
    }
    constexpr uint32_t kLeast[] = {0, 0x80, 0x800, 0x10000};
    if (code < kLeast[more] || code > 0x10ffff || (code >= 0xd800 && code < 0xe000)) return false;
  }
  return true;
}

Result<void> checkTime(int64_t timeMs) {
  if (timeMs >= kMinTimeMs && timeMs <= kMaxTimeMs) return {};
  return fail(Errc::kInvalid,
              "time " + std::to_string(timeMs) +
                  (timeMs < kMinTimeMs ? " is before 1973; times are milliseconds, not seconds"
                                       : " is after 2286; times are milliseconds"));
}

Result<void> makeSeriesName(std::string_view metric, std::vector<Label>& labels, SeriesName& out) {
  if (metric.empty()) return fail(Errc::kInvalid, "the metric has no name");
  std::erase_if(labels, [](const Label& l) { return l.value.empty(); });
  std::ranges::sort(labels, {}, &Label::name);
  if (labels.size() > kMaxLabels)
    return fail(Errc::kInvalid, "the series has " + std::to_string(labels.size()) +
                                    " labels, more than " + std::to_string(kMaxLabels));
  if (!isText(metric)) return fail(Errc::kInvalid, "the name of the metric is not UTF-8");
  out.assign(metric).push_back('\0');
  for (size_t i = 0; i < labels.size(); ++i) {
    if (labels[i].name.empty()) return fail(Errc::kInvalid, "a label has no name");
    if (i != 0 && labels[i].name == labels[i - 1].name)
      return fail(Errc::kInvalid, "label " + std::string(labels[i].name) + " occurs twice");
    if (!isText(labels[i].name) || !isText(labels[i].value))
      return fail(Errc::kInvalid, "a label is not UTF-8: convert the input with iconv(1)");
    out.append(labels[i].name).push_back('\0');
    out.append(labels[i].value).push_back('\0');
  }
  if (out.size() > kMaxSeriesNameBytes)
    return fail(Errc::kInvalid, "metric and labels have " + std::to_string(out.size()) +
                                    " bytes, more than " + std::to_string(kMaxSeriesNameBytes));
  return {};
}

std::string_view metricOf(std::string_view series) {
  return series.substr(0, series.find('\0'));
}

std::vector<Label> labelsOf(std::string_view series) {
  std::vector<Label> out;
  auto next = [&series] {
    const size_t end = series.find('\0');
    const std::string_view part = series.substr(0, end);
    series.remove_prefix(end == std::string_view::npos ? series.size() : end + 1);
    return part;
  };
  next();
  while (!series.empty()) {
    const std::string_view name = next();
    out.push_back({name, next()});
  }
  return out;
}

void Refusals::add(std::string_view line, std::string_view reason) {
  constexpr size_t kMostEntries = 100, kShownBytes = 200;
  ++count;
  if (first.size() < kMostEntries)
    first.push_back({std::string(line.substr(0, kShownBytes)), std::string(reason)});
}

void Refusals::add(const Refusals& more) {
  for (const Entry& entry : more.first) add(entry.line, entry.reason);
  count += more.count - more.first.size();
}

}  // namespace cairn::client::views::timeseries
