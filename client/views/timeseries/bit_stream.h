// Writes and reads bits in a string. Each byte is filled from its least significant bit upward.
#pragma once

#include <algorithm>

#include "client/views/storage/coding.h"

namespace cairn::client::views::timeseries {

constexpr uint64_t lowBits(uint64_t value, unsigned count) {
  return count >= 64 ? value : value & ((uint64_t{1} << count) - 1);
}

class BitWriter {
 public:
  explicit BitWriter(std::string& to) : to_(to) {}

  // Writes the lowest `count` bits of `value`. Requires: `count` <= 64.
  void put(uint64_t value, unsigned count) {
    value = lowBits(value, count);
    word_ |= value << used_;
    if (used_ + count >= 64) {
      storage::putFixed(to_, word_);
      word_ = used_ == 0 ? 0 : value >> (64 - used_);
    }
    used_ = (used_ + count) % 64;
  }
  // Appends the bits that are still buffered, padded with 0 bits to a whole byte.
  void finish() { to_.append(reinterpret_cast<const char*>(&word_), (used_ + 7) / 8); }

 private:
  std::string& to_;
  uint64_t word_ = 0;
  unsigned used_ = 0;
};

// A read past the end returns zeros. If there was such a read, finish() puts the Decoder `in` into
// its error state.
class BitReader {
 public:
  explicit BitReader(storage::Decoder& in) : in_(in), bytes_(in.rest()) {}

  uint64_t take(unsigned count) {
    if (count > kPeekBits) {
      const uint64_t low = take(32);
      return low | take(count - 32) << 32;
    }
    const uint64_t value = lowBits(peek(), count);
    at_ += count;
    return value;
  }
  // Skips a run of 0 bits and the 1 bit after the run. Returns the number of 0 bits. A result above
  // 64 means that the run is too long, and the input is invalid.
  unsigned unary() {
    unsigned zeros = 0;
    for (; zeros <= 64; zeros += kPeekBits, at_ += kPeekBits)
      if (const uint64_t word = lowBits(peek(), kPeekBits); word != 0) {
        at_ += std::countr_zero(word) + 1;
        return zeros + std::countr_zero(word);
      }
    return zeros;
  }
  void reject() { in_.reject(); }
  void finish() { in_.take((at_ + 7) / 8); }

 private:
  static constexpr unsigned kPeekBits = 56;
  [[nodiscard]] uint64_t peek() const {
    uint64_t word = 0;
    if (const size_t byte = at_ / 8; byte + sizeof word <= bytes_.size())
      std::memcpy(&word, bytes_.data() + byte, sizeof word);
    else if (byte < bytes_.size())
      std::memcpy(&word, bytes_.data() + byte, bytes_.size() - byte);
    return word >> at_ % 8;
  }

  storage::Decoder& in_;
  const std::string_view bytes_;
  size_t at_ = 0;
};

}  // namespace cairn::client::views::timeseries
