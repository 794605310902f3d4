#include "client/views/timeseries/value_codec.h"

#include <cmath>
#include <vector>

#include "client/views/timeseries/bit_stream.h"
#include "client/views/timeseries/integer_codec.h"

namespace cairn::client::views::timeseries {

namespace {

using Values = std::span<const uint64_t>;

constexpr double kPowersOfTen[] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,  1e8, 1e9,
                                   1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18};
constexpr size_t kExponentProbes = 64, kMaxDictionary = 16;

std::string beginWith(ValueCodec codec) {
  return std::string(1, static_cast<char>(codec));
}

// ---- Decimals. As in ALP (Afroozeh, Kuffo, Boncz, SIGMOD 2024), 12.34 is stored as 1234. In place
// of ALP's exceptions, each value has a correction of its bits: a sum like 0.1 + 0.2 is off by 1.

uint64_t toDigits(uint64_t value, size_t exponent, uint64_t ifOutOfRange) {
  const double scaled = std::bit_cast<double>(value) * kPowersOfTen[exponent];
  if (!(std::abs(scaled) < 0x1p62)) return ifOutOfRange;
  return static_cast<int64_t>(scaled + std::copysign(0.49, scaled));
}

uint64_t fromDigits(uint64_t digits, size_t exponent) {
  const auto whole = static_cast<double>(static_cast<int64_t>(digits));
  return std::bit_cast<uint64_t>(exponent == 0 ? whole : whole / kPowersOfTen[exponent]);
}

size_t chooseExponent(Values values) {
  const size_t stride = (values.size() / kExponentProbes) | 1;
  size_t best = 0, leastCost = SIZE_MAX;
  for (size_t exponent = 0; exponent < std::size(kPowersOfTen); ++exponent) {
    size_t digitBits = 0, correctionBits = 0;
    for (size_t i = 0; i < values.size(); i += stride) {
      const uint64_t decimal = fromDigits(toDigits(values[i], exponent, 0), exponent);
      digitBits += exponent * 10 / 3;
      correctionBits += 2 * std::bit_width(storage::zigzag(values[i] - decimal));
    }
    if (digitBits + correctionBits < leastCost) {
      best = exponent;
      leastCost = digitBits + correctionBits;
    }
    if (digitBits >= leastCost) break;
  }
  return best;
}

std::string asDecimals(Values values) {
  const size_t exponent = chooseExponent(values);
  std::vector<uint64_t> both(2 * values.size());
  const auto digits = std::span(both).first(values.size()),
             corrections = std::span(both).last(values.size());
  uint64_t last = 0, anyCorrection = 0;
  for (size_t i = 0; i < values.size(); ++i) {
    last = digits[i] = toDigits(values[i], exponent, last);
    anyCorrection |= corrections[i] = values[i] - fromDigits(last, exponent);
  }
  std::string out = beginWith(anyCorrection != 0 ? ValueCodec::kNearDecimal : ValueCodec::kDecimal);
  storage::putVarint(out, exponent);
  putIntegers(out, digits);
  if (anyCorrection != 0) putIntegers(out, corrections);
  return out;
}

void readDecimals(storage::Decoder& in, std::span<uint64_t> values, bool corrected) {
  const size_t exponent = in.upTo(std::size(kPowersOfTen) - 1);
  readIntegers(in, values);
  for (uint64_t& value : values) value = fromDigits(value, exponent);
  if (!corrected) return;
  std::vector<uint64_t> corrections(values.size());
  readIntegers(in, corrections);
  for (size_t i = 0; i < values.size(); ++i) values[i] += corrections[i];
}

// ---- Few distinct values. Round numbers end in zero bytes, which the swap turns into short
// varints.

void putSingle(std::string& to, uint64_t value) {
  storage::putVarint(to, std::byteswap(value));
}

// Empty if there are too many distinct values.
std::string asDictionary(Values values) {
  std::vector<uint64_t> words, indexes;
  words.reserve(kMaxDictionary);
  indexes.reserve(values.size());
  size_t index = 0;
  for (const uint64_t value : values) {
    if (words.empty() || words[index] != value)
      index = std::find(words.begin(), words.end(), value) - words.begin();
    if (index == kMaxDictionary) return {};
    if (index == words.size()) words.push_back(value);
    indexes.push_back(index);
  }
  std::string out = beginWith(ValueCodec::kDictionary);
  storage::putVarint(out, words.size());
  for (const uint64_t word : words) putSingle(out, word);
  putIntegers(out, indexes);
  return out;
}

void readDictionary(storage::Decoder& in, std::span<uint64_t> values) {
  std::vector<uint64_t> words(in.upTo(kMaxDictionary));
  for (uint64_t& word : words) word = std::byteswap(in.varint());
  readIntegers(in, values);
  for (uint64_t& value : values) {
    if (value >= words.size()) return in.reject();
    value = words[value];
  }
}

// ---- XOR with the value before (Pelkonen et al., "Gorilla", VLDB 2015, section 4.1.2).

std::string asXor(Values values) {
  constexpr unsigned kFieldBits = 12;
  std::string out = beginWith(ValueCodec::kXor);
  BitWriter bits(out);
  uint64_t last = 0;
  unsigned shift = 0, width = 0;  // of the field of bits that change
  for (const uint64_t value : values) {
    const uint64_t change = value ^ std::exchange(last, value);
    bits.put(change != 0, 1);
    if (change == 0) continue;
    const unsigned low = std::countr_zero(change), high = std::bit_width(change);
    const bool newField = low < shift || high > shift + width || high - low + kFieldBits < width;
    bits.put(newField, 1);
    if (newField) {
      shift = low;
      width = high - low;
      bits.put(shift | (width - 1) << 6, kFieldBits);
    }
    bits.put(change >> shift, width);
  }
  bits.finish();
  return out;
}

void readXor(storage::Decoder& in, std::span<uint64_t> values) {
  BitReader bits(in);
  uint64_t last = 0;
  unsigned shift = 0, width = 0;
  for (uint64_t& value : values) {
    if (bits.take(1) != 0) {
      if (bits.take(1) != 0) {
        shift = static_cast<unsigned>(bits.take(6));
        width = static_cast<unsigned>(bits.take(6)) + 1;
      }
      last ^= bits.take(width) << shift;
    }
    value = last;
  }
  bits.finish();
}

}  // namespace

void putValues(std::string& to, Values values) {
  if (std::equal(values.begin() + 1, values.end(), values.begin())) {
    to += beginWith(ValueCodec::kConstant);
    return putSingle(to, values[0]);
  }
  std::string best = asDecimals(values);
  const auto consider = [&best](std::string other) {
    if (!other.empty() && other.size() < best.size()) best = std::move(other);
  };
  if (best.front() == static_cast<char>(ValueCodec::kNearDecimal)) consider(asXor(values));
  if (values.size() > kMaxDictionary) consider(asDictionary(values));
  if (best.size() > values.size_bytes())
    best = beginWith(ValueCodec::kRaw)
               .append(reinterpret_cast<const char*>(values.data()), values.size_bytes());
  to += best;
}

void readValues(storage::Decoder& in, std::span<uint64_t> values) {
  switch (const auto codec = in.fixed<ValueCodec>()) {
    case ValueCodec::kRaw:
      for (uint64_t& value : values) value = in.fixed<uint64_t>();
      return;
    case ValueCodec::kConstant:
      return std::fill(values.begin(), values.end(), std::byteswap(in.varint()));
    case ValueCodec::kDecimal:
    case ValueCodec::kNearDecimal:
      return readDecimals(in, values, codec == ValueCodec::kNearDecimal);
    case ValueCodec::kDictionary:
      return readDictionary(in, values);
    case ValueCodec::kXor:
      return readXor(in, values);
  }
  in.reject();
}

}  // namespace cairn::client::views::timeseries
