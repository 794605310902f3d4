#include "client/views/timeseries/query.h"

#include <charconv>

#include "client/views/timeseries/line_reader.h"
#include "client/views/timeseries/settings.h"

namespace cairn::client::views::timeseries {

namespace {

std::string unescaped(std::string_view name) {
  std::string text;
  for (size_t i = 0; i < name.size(); ++i) {
    auto byte = static_cast<uint8_t>(name[i]);
    const std::string_view digits = name.substr(i + 1, 2);
    if (uint8_t code = 0;
        byte == '%' && digits.size() == 2 &&
        std::from_chars(digits.begin(), digits.end(), code, 16).ptr == digits.end()) {
      byte = code;
      i += 2;
    }
    text += static_cast<char>(byte);
  }
  return text;
}

std::optional<Reduction> aggregationNamed(std::string_view name) {
  if (name == "sum") return Reduction::kSum;
  if (name == "avg") return Reduction::kAvg;
  if (name == "min") return Reduction::kMin;
  if (name == "max") return Reduction::kMax;
  if (name == "count") return Reduction::kCount;
  return {};
}

std::optional<Reduction> functionNamed(std::string_view name) {
  constexpr std::string_view kSuffix = "_over_time";
  if (name == "rate") return Reduction::kRate;
  if (name == "increase") return Reduction::kIncrease;
  if (!name.ends_with(kSuffix)) return {};
  name.remove_suffix(kSuffix.size());
  return name == "last" ? Reduction::kLast : aggregationNamed(name);
}

class QueryParser {
 public:
  explicit QueryParser(std::string_view text) : in_(text) {}

  Result<Query> parse() {
    const std::string_view first = name();
    if (aggregationNamed(first) && (sees("(") || sees("by"))) {
      query_.overSeries = aggregationNamed(first);
      TRY(grouping());
      TRY(expect("("));
      TRY(function(name()));
      TRY(expect(")"));
      if (query_.by.empty()) TRY(grouping());
    } else {
      TRY(function(first));
    }
    in_.skipBlanks();
    if (!in_.atEnd()) return missing("the end");
    return std::move(query_);
  }

 private:
  bool sees(std::string_view token) {
    in_.skipBlanks();
    return in_.rest().starts_with(token);
  }
  bool take(std::string_view token) {
    if (!sees(token)) return false;
    in_ = LineReader(in_.rest().substr(token.size()));
    return true;
  }
  std::string_view name() {
    in_.skipBlanks();
    return in_.name();
  }
  std::unexpected<Error> missing(std::string_view thing) {
    return fail(Errc::kInvalid, std::string(thing) + " is expected at " + excerpt(in_.rest()) +
                                    "; see cairn-timeseries(7)");
  }
  Result<void> expect(std::string_view token) {
    if (!take(token)) return missing(token);
    return {};
  }
  Result<std::string> label() {
    if (take("\"")) return in_.text();
    if (const std::string_view plain = name(); !plain.empty()) return std::string(plain);
    return missing("a label");
  }

  Result<void> grouping() {
    if (!take("by")) return {};
    TRY(expect("("));
    do {
      auto one = label();
      TRY(one);
      query_.by.push_back(std::move(*one));
    } while (take(","));
    return expect(")");
  }

  Result<void> function(std::string_view first) {
    if (!take("(")) {
      TRY(selector(first));
      return time();
    }
    query_.overTime = functionNamed(first);
    if (!query_.overTime)
      return fail(Errc::kInvalid,
                  excerpt(first) + " is not a function of .query; see cairn-timeseries(7)");
    TRY(selector(name()));
    TRY(expect("["));
    const std::string_view duration = in_.rest().substr(0, in_.rest().find(']'));
    const auto rangeMs = parseDurationMs(duration);
    if (!rangeMs) return missing("a duration like 5m");
    query_.rangeMs = static_cast<int64_t>(*rangeMs);
    take(duration);
    TRY(expect("]"));
    TRY(time());
    return expect(")");
  }

  Result<void> selector(std::string_view metric) {
    if (!metric.empty())
      query_.selector.push_back(
          {Matcher::kEqual, std::string(kMetricLabel), std::string(metric), {}});
    if (take("{")) {
      while (!sees("}")) {
        TRY(matcher());
        if (!take(",")) break;
      }
      TRY(expect("}"));
    }
    if (query_.selector.empty()) return missing("a metric or a label");
    return {};
  }

  Result<void> matcher() {
    constexpr std::pair<std::string_view, Matcher::Type> kOperators[] = {
        {"=~", Matcher::kMatches},
        {"!~", Matcher::kMatchesNot},
        {"!=", Matcher::kNotEqual},
        {"=", Matcher::kEqual}};
    auto left = label();
    TRY(left);
    for (const auto& [token, type] : kOperators) {
      if (!take(token)) continue;
      TRY(expect("\""));
      auto right = in_.text();
      TRY(right);
      auto made = Matcher::make(type, std::move(*left), std::move(*right));
      TRY(made);
      query_.selector.push_back(std::move(*made));
      return {};
    }
    return missing("one of = != =~ !~");
  }

  Result<void> time() {
    if (!take("@")) return {};
    in_.skipBlanks();
    const auto [end, error] =
        std::from_chars(in_.rest().begin(), in_.rest().end(), query_.atMs.emplace());
    if (error != std::errc{}) return missing("a time in milliseconds");
    take({in_.rest().begin(), end});
    return checkTime(*query_.atMs);
  }

  LineReader in_;
  Query query_;
};

}  // namespace

Result<Query> parseQuery(std::string_view name) {
  const std::string text = unescaped(name);
  return QueryParser(text).parse();
}

}  // namespace cairn::client::views::timeseries
