// Prometheus' text format, version 0.0.4: one sample per line, such as
// `metric{label="value"} 1.5 1766318400000`. The time is in milliseconds, and may be absent.
// The parser also accepts quoted names inside the braces (`{"disk.used", host="a"} 1`), lines that
// end with CR LF, and exemplars. An exemplar is a `# ...` suffix after a sample; the parser drops
// it.
#pragma once

#include "client/views/timeseries/batch.h"

namespace cairn::client::views::timeseries {

inline constexpr size_t kMaxLineBytes = 64 * 1024;

// Parses one line, given without its line ending. A sample without a time gets `nowMs`. Comments
// and blank lines add nothing to the batch. Errors: kInvalid, with the reason.
Result<void> parseLine(std::string_view line, int64_t nowMs, Batch& to);

// Parses every line of `text`. Invalid lines go into `refused`. The samples of valid lines go into
// `to`. Requires: `text` does not end inside a line.
void parseText(std::string_view text, int64_t nowMs, Batch& to, Refusals& refused);

// Writes a value in the text format. A finite value becomes the shortest text that parses back to
// the same number; other values become +Inf, -Inf or NaN. Returns the number of bytes written, at
// most 24.
size_t writeValue(double value, char* to);
std::string formatValue(double value);

// Returns `metric{label="value"}`. The metric or the labels may be missing.
std::string formatSeries(std::string_view metric, const std::vector<Label>& labels);
// Returns a line that parseLine() accepts, without a line ending.
std::string formatSample(std::string_view series, Point point);

}  // namespace cairn::client::views::timeseries
