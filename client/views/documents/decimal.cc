#include "client/views/documents/decimal.h"

#include <algorithm>
#include <charconv>

namespace cairn::client::views::documents {

Decimal::Decimal(std::string_view literal) {
  constexpr int64_t kMaxExponent = 1'000'000'000'000;
  const size_t mark = std::min(literal.find_first_of("eE"), literal.size());
  for (char c : literal.substr(mark))
    if (c >= '0' && c <= '9') exponent_ = std::min(kMaxExponent, exponent_ * 10 + (c - '0'));
  if (literal.substr(mark).contains('-')) exponent_ = -exponent_;
  bool inFraction = false;
  for (char c : literal.substr(0, mark)) {
    if (c == '-') {
      negative_ = true;
    } else if (c == '.') {
      inFraction = true;
    } else {
      if (c != '0' || !digits_.empty()) digits_ += c;
      if (inFraction) --exponent_;
    }
  }
  for (; digits_.ends_with('0'); ++exponent_) digits_.pop_back();
  if (digits_.empty()) {
    negative_ = false;
    exponent_ = 0;
  }
}

std::strong_ordering Decimal::operator<=>(const Decimal& other) const {
  auto sign = [](const Decimal& d) { return d.negative_ ? -1 : d.digits_.empty() ? 0 : 1; };
  if (sign(*this) != sign(other)) return sign(*this) <=> sign(other);
  auto order = std::ssize(digits_) + exponent_ <=> std::ssize(other.digits_) + other.exponent_;
  if (order == 0) order = digits_ <=> other.digits_;
  return negative_ ? 0 <=> order : order;
}

std::optional<uint64_t> Decimal::toUnsigned() const {
  const std::string plain = text();
  uint64_t value = 0;
  const auto [end, error] = std::from_chars(plain.data(), plain.data() + plain.size(), value);
  if (error != std::errc{} || end != plain.data() + plain.size()) return std::nullopt;
  return value;
}

bool Decimal::canDivide() const {
  return !negative_ && !digits_.empty() && digits_.size() <= 18;
}

bool Decimal::isMultipleOf(const Decimal& divisor) const {
  if (digits_.empty()) return true;
  if (exponent_ < divisor.exponent_) return false;
  const uint64_t modulus = std::stoull(divisor.digits_);
  uint64_t rest = 0;
  for (char c : digits_) rest = (rest * 10 + static_cast<uint64_t>(c - '0')) % modulus;
  // The modulus has fewer than 64 factors 2 or 5, so more zeros cannot make the rest 0.
  for (int64_t zeros = std::min<int64_t>(64, exponent_ - divisor.exponent_); zeros > 0; --zeros)
    rest = rest * 10 % modulus;
  return rest == 0;
}

std::string Decimal::text() const {
  constexpr int64_t kMaxZeros = 30;
  if (digits_.empty()) return "0";
  const std::string sign = negative_ ? "-" : "";
  const int64_t point = std::ssize(digits_) + exponent_;
  if (exponent_ > kMaxZeros || point < -kMaxZeros)
    return sign + digits_ + "e" + std::to_string(exponent_);
  if (exponent_ >= 0) return sign + digits_ + std::string(exponent_, '0');
  if (point <= 0) return sign + "0." + std::string(-point, '0') + digits_;
  return sign + digits_.substr(0, point) + "." + digits_.substr(point);
}

}  // namespace cairn::client::views::documents
