// Prometheus' text format, version 0.0.4: one sample a line, `metric{label="value"} 1.5
// 1766318400000`. The time may be absent; it is in milliseconds. Also taken: names in quotes inside
// the braces
// (`{"disk.used", host="a"} 1`), lines that end with CR LF, and exemplars, which are dropped.
#pragma once

#include "client/views/timeseries/batch.h"

namespace cairn::client::views::timeseries {

inline constexpr size_t kMaxLineBytes = 64 * 1024;

// Takes one line, without its end. Comments and blank lines add nothing. kInvalid names the reason.
Result<void> parseLine(std::string_view line, int64_t nowMs, Batch& to);

// Takes every line of `text`, which ends where a line ends. Those that are wrong are put into
// `refused`, the others into `to`.
void parseText(std::string_view text, int64_t nowMs, Batch& to, Refusals& refused);

// As the format writes them: +Inf, -Inf, NaN, otherwise the shortest text that reads back as the
// same number. At most 24 bytes.
size_t writeValue(double value, char* to);
std::string formatValue(double value);

// `metric{label="value"}`; either part may be missing.
std::string formatSeries(std::string_view metric, const std::vector<Label>& labels);
// A line that parseLine() takes, without its end.
std::string formatSample(std::string_view series, Point point);

}  // namespace cairn::client::views::timeseries
