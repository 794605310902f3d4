// Conditions on labels, with the meaning that they have in Prometheus.
#pragma once

#include <memory>

#include "client/views/timeseries/batch.h"

namespace re2 {
class RE2;
}

namespace cairn::client::views::timeseries {

inline constexpr std::string_view kMetricLabel = "__name__";

struct Matcher {
  // The types have the same numbers as in Prometheus' remote read protocol.
  enum Type : uint8_t { kEqual, kNotEqual, kMatches, kMatchesNot };

  // Errors: kInvalid if `type` is kMatches or kMatchesNot, and RE2 rejects the pattern `value`.
  static Result<Matcher> make(Type type, std::string label, std::string value);
  // True if the label value `text` meets the condition. For a missing label, pass "". A pattern
  // must match the whole of `text`.
  [[nodiscard]] bool accepts(std::string_view text) const;

  Type type = kEqual;
  std::string label, value;
  std::shared_ptr<const re2::RE2> pattern;
};

// A series is selected if it meets all of these conditions.
using Selector = std::vector<Matcher>;

bool selects(const Selector& selector, std::string_view series);

}  // namespace cairn::client::views::timeseries
