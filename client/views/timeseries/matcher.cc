#include "client/views/timeseries/matcher.h"

#include <re2/re2.h>

#include <algorithm>

namespace cairn::client::views::timeseries {

Result<Matcher> Matcher::make(Type type, std::string label, std::string value) {
  Matcher matcher{type, std::move(label), std::move(value), nullptr};
  if (type == kEqual || type == kNotEqual) return matcher;
  re2::RE2::Options options(re2::RE2::Quiet);
  options.set_dot_nl(true);  // as Prometheus does
  matcher.pattern = std::make_shared<re2::RE2>(matcher.value, options);
  if (matcher.pattern->ok()) return matcher;
  return fail(Errc::kInvalid,
              "regular expression '" + matcher.value + "': " + matcher.pattern->error());
}

bool Matcher::accepts(std::string_view text) const {
  if (!pattern) return (text == value) == (type == kEqual);
  return re2::RE2::FullMatch({text.data(), text.size()}, *pattern) == (type == kMatches);
}

bool selects(const Selector& selector, std::string_view series) {
  std::vector<Label> labels;
  return std::ranges::all_of(selector, [&](const Matcher& matcher) {
    if (matcher.label == kMetricLabel) return matcher.accepts(metricOf(series));
    if (labels.empty()) labels = labelsOf(series);
    const auto label = std::ranges::find(labels, matcher.label, &Label::name);
    return matcher.accepts(label == labels.end() ? "" : label->value);
  });
}

}  // namespace cairn::client::views::timeseries
