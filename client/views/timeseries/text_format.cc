#include "client/views/timeseries/text_format.h"

#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>
#include <optional>

#include "client/views/timeseries/line_reader.h"

namespace cairn::client::views::timeseries {

namespace {

struct OwnLabel {
  std::string name, value;
};

Result<void> readLabels(LineReader& in, std::string& metric, std::vector<OwnLabel>& labels) {
  while (true) {
    in.skipBlanks();
    if (in.take('}')) return {};
    const bool inQuotes = in.take('"');
    std::string name;
    if (inQuotes) {
      auto text = in.text();
      TRY(text);
      name = std::move(*text);
    } else {
      name = in.name();
    }
    if (name.empty()) return fail(Errc::kInvalid, "a label is expected at " + excerpt(in.rest()));
    in.skipBlanks();
    if (in.take('=')) {
      in.skipBlanks();
      if (!in.take('"'))
        return fail(Errc::kInvalid, "the value of label " + excerpt(name) + " is not in quotes");
      auto value = in.text();
      TRY(value);
      if (name == "__name__")
        return fail(Errc::kInvalid,
                    "write the metric name before the braces, not as the label __name__");
      labels.push_back({std::move(name), std::move(*value)});
    } else if (inQuotes && metric.empty()) {
      metric = std::move(name);
    } else {
      return fail(Errc::kInvalid, "label " + excerpt(name) + " has no value");
    }
    in.skipBlanks();
    if (in.take(',')) continue;
    if (in.take('}')) return {};
    return fail(Errc::kInvalid, "a comma or } is expected at " + excerpt(in.rest()));
  }
}

// As strtod(3), but for hexadecimal numbers and the locale.
std::optional<double> parseValue(std::string_view word) {
  const bool plus = word.starts_with('+');
  if (plus) word.remove_prefix(1);
  if (word.empty() || (plus && (word.front() == '-' || word.front() == '+'))) return {};
  double value = 0;
  auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), value);
  if (end != word.data() + word.size() || word.ends_with(')')) return {};  // nan(...)
  if (error == std::errc::result_out_of_range) {
    // The nearest number there is. (from_chars leaves `value` alone.)
    value = std::strtod(std::string(word).c_str(), nullptr);
  } else if (error != std::errc{}) {
    return {};
  }
  return value;
}

Result<int64_t> readTime(std::string_view word) {
  int64_t time = 0;
  auto [end, error] = std::from_chars(word.data(), word.data() + word.size(), time);
  if (error != std::errc{} || end != word.data() + word.size())
    return fail(Errc::kInvalid, "time " + excerpt(word) + " is not a number of milliseconds");
  TRY(checkTime(time));
  return time;
}

std::string asString(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '\n' || c == '"' || c == '\\') out += '\\';
    out += c == '\n' ? 'n' : c;
  }
  return out + '"';
}

bool isPlainName(std::string_view name) {
  return LineReader(name).name() == name;
}

}  // namespace

Result<void> parseLine(std::string_view line, int64_t nowMs, Batch& to) {
  if (line.ends_with('\r')) line.remove_suffix(1);
  if (line.size() > kMaxLineBytes)
    return fail(Errc::kInvalid, "the line has " + std::to_string(line.size()) +
                                    " bytes, more than " + std::to_string(kMaxLineBytes));
  if (line.find('\0') != std::string_view::npos)
    return fail(Errc::kInvalid,
                "a zero byte: the input may be UTF-16; convert it: iconv -f UTF-16 -t UTF-8");
  LineReader in(line);
  in.skipBlanks();
  // With CR alone as the end of lines, a comment would hide the whole input.
  if (in.rest().starts_with('#') && line.contains('\r'))
    return fail(Errc::kInvalid, "lines end with CR alone; convert them: tr '\\r' '\\n'");
  if (in.atEnd() || in.rest().front() == '#') return {};
  std::string metric(in.name());
  std::vector<OwnLabel> own;
  in.skipBlanks();
  if (in.take('{')) TRY(readLabels(in, metric, own));
  if (metric.empty())
    return fail(Errc::kInvalid, "a line must begin with the name of a metric, not with " +
                                    excerpt(line.substr(0, line.find_first_of(" \t"))));
  in.skipBlanks();
  const std::string_view word = in.word();
  if (word.empty()) return fail(Errc::kInvalid, "the sample has no value");
  const auto value = parseValue(word);
  if (!value) return fail(Errc::kInvalid, "value " + excerpt(word) + " is not a number");
  in.skipBlanks();
  int64_t time = nowMs;
  if (!in.atEnd() && in.rest().front() != '#') {
    auto given = readTime(in.word());
    TRY(given);
    time = *given;
    in.skipBlanks();
  }
  if (!in.atEnd() && in.rest().front() != '#')
    return fail(Errc::kInvalid, "unexpected text after the time: " + excerpt(in.rest()));
  std::vector<Label> labels;
  labels.reserve(own.size());
  for (const OwnLabel& l : own) labels.push_back({l.name, l.value});
  SeriesName name;
  TRY(makeSeriesName(metric, labels, name));
  to.add(name, time, *value);
  return {};
}

void parseText(std::string_view text, int64_t nowMs, Batch& to, Refusals& refused) {
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  while (!text.empty()) {
    const size_t end = std::min(text.find('\n'), text.size());
    const std::string_view line = text.substr(0, end);
    text.remove_prefix(std::min(end + 1, text.size()));
    if (auto taken = parseLine(line, nowMs, to); !taken) refused.add(line, taken.error().message);
  }
}

size_t writeValue(double value, char* to) {
  auto put = [to](std::string_view text) {
    std::memcpy(to, text.data(), text.size());
    return text.size();
  };
  if (std::isnan(value)) return put("NaN");
  if (std::isinf(value)) return put(value > 0 ? "+Inf" : "-Inf");
  return static_cast<size_t>(std::to_chars(to, to + 24, value).ptr - to);
}

std::string formatSeries(std::string_view metric, const std::vector<Label>& labels) {
  std::string inside = isPlainName(metric) ? "" : asString(std::exchange(metric, ""));
  for (const auto& [name, value] : labels) {
    if (!inside.empty()) inside += ',';
    inside += (isPlainName(name) ? std::string(name) : asString(name)) + '=' + asString(value);
  }
  return std::string(metric) + (inside.empty() ? "" : '{' + inside + '}');
}

std::string formatSample(std::string_view series, Point point) {
  return formatSeries(metricOf(series), labelsOf(series)) + ' ' + formatValue(point.value) + ' ' +
         std::to_string(point.timeMs);
}

std::string formatValue(double value) {
  char text[24];
  return {text, writeValue(value, text)};
}

}  // namespace cairn::client::views::timeseries
