// JSON numbers, compared exactly. A double is not precise enough: it cannot tell 9007199254740993
// from 9007199254740992. Also, with doubles, 19.99 is not a multiple of 0.01. Pure.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace cairn::client::views::documents {

class Decimal {
 public:
  // Requires: `literal` is a JSON number.
  explicit Decimal(std::string_view literal);

  bool operator==(const Decimal&) const = default;
  std::strong_ordering operator<=>(const Decimal& other) const;

  [[nodiscard]] bool isInteger() const { return exponent_ >= 0; }
  // Returns the number if it is an integer from 0 to 2^64 - 1, and otherwise nullopt.
  [[nodiscard]] std::optional<uint64_t> toUnsigned() const;
  // True if this number can be the divisor in isMultipleOf(): it is positive and has at most 18
  // significant digits.
  [[nodiscard]] bool canDivide() const;
  // Requires: divisor.canDivide().
  [[nodiscard]] bool isMultipleOf(const Decimal& divisor) const;
  // The same text for equal numbers: 13, 13.0 and 1.3e1 give "13".
  [[nodiscard]] std::string text() const;

 private:
  // The value is digits_ * 10^exponent_. digits_ has no zero at either end, and is empty for 0.
  bool negative_ = false;
  std::string digits_;
  int64_t exponent_ = 0;
};

}  // namespace cairn::client::views::documents
