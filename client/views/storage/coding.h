// Encodes and decodes numbers and strings for the files of a view. Fixed-size numbers are
// little-endian, but numbers in keys are big-endian (putOrdered()).
#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include "common/crc/crc32c.h"

namespace cairn::client::views::storage {

static_assert(std::endian::native == std::endian::little);

inline Bytes bytesOf(std::string_view text) {
  return {reinterpret_cast<const uint8_t*>(text.data()), text.size()};
}

// Maps 0, -1, 1, -2 to 0, 1, 2, 3. `value` is read as a signed number, in two's complement.
constexpr uint64_t zigzag(uint64_t value) {
  return value << 1 ^ (0 - (value >> 63));
}
constexpr uint64_t unzigzag(uint64_t value) {
  return value >> 1 ^ (0 - (value & 1));
}

inline constexpr size_t kMaxVarintBytes = 10;

// Writes `value` as LEB128. Returns a pointer past the last byte written.
inline char* putVarint(char* to, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *to++ = static_cast<char>(value | 0x80);
  *to++ = static_cast<char>(value);
  return to;
}
inline void putVarint(std::string& to, uint64_t value) {
  for (; value >= 0x80; value >>= 7) to.push_back(static_cast<char>(value | 0x80));
  to.push_back(static_cast<char>(value));
}
inline void putString(std::string& to, std::string_view text) {
  putVarint(to, text.size());
  to.append(text);
}
template <class T>
void putFixed(std::string& to, T value) {
  to.append(reinterpret_cast<const char*>(&value), sizeof value);
}
// Writes `value` big-endian, so that keys sort in the order of their numbers.
template <class T>
void putOrdered(std::string& to, T value) {
  putFixed(to, std::byteswap(value));
}

// Safe to use on any input, including damaged data. After the first error, good() is false and
// every read returns 0 or "".
class Decoder {
 public:
  explicit Decoder(std::string_view bytes = {}) : at_(bytes.data()), end_(at_ + bytes.size()) {}

  uint64_t varint() {
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64 && at_ != end_; shift += 7) {
      const auto byte = static_cast<uint8_t>(*at_++);
      value |= static_cast<uint64_t>(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    reject();
    return 0;
  }
  // Reads a varint. A value above `most` is an error.
  uint64_t upTo(uint64_t most) {
    if (const uint64_t value = varint(); value <= most) return value;
    reject();
    return 0;
  }
  // Reads the number of items in a list. Each item takes at least one byte, so a count greater than
  // the number of remaining bytes is an error.
  size_t count() { return upTo(rest().size()); }
  std::string_view take(uint64_t size) {
    if (size <= static_cast<size_t>(end_ - at_)) return {std::exchange(at_, at_ + size), size};
    reject();
    return {};
  }
  std::string_view string() { return take(varint()); }
  template <class T>
  T fixed() {
    T value{};
    if (const auto bytes = take(sizeof value); good_)
      std::memcpy(&value, bytes.data(), sizeof value);
    return value;
  }
  template <class T>
  T ordered() {
    return std::byteswap(fixed<T>());
  }

  void reject() {
    good_ = false;
    at_ = end_;
  }
  [[nodiscard]] bool good() const { return good_; }
  [[nodiscard]] bool atEnd() const { return at_ == end_; }
  [[nodiscard]] std::string_view rest() const { return {at_, end_}; }

 private:
  const char *at_, *end_;
  bool good_ = true;
};

}  // namespace cairn::client::views::storage
