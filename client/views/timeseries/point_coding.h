// A fast encoding of single points, used in logs and in memory. FORMAT.md describes the bytes.
#pragma once

#include <cmath>

#include "client/views/timeseries/series.h"

namespace cairn::client::views::timeseries {

inline constexpr size_t kMaxPointBytes = storage::kMaxVarintBytes + sizeof(double);

// Encodes `point` at `to`, and returns the end of the written bytes. On entry, `lastMs` is the time
// of the previous point. On return, `lastMs` is the time of `point`.
inline char* putPoint(char* to, Point point, int64_t& lastMs) {
  const int64_t integer = std::abs(point.value) < 0x1p48 ? static_cast<int64_t>(point.value) : 0;
  const bool whole =
      std::bit_cast<uint64_t>(static_cast<double>(integer)) == std::bit_cast<uint64_t>(point.value);
  to = storage::putVarint(to, storage::zigzag(point.timeMs - lastMs) << 1 | (whole ? 1 : 0));
  lastMs = point.timeMs;
  if (whole) return storage::putVarint(to, storage::zigzag(integer));
  std::memcpy(to, &point.value, sizeof point.value);
  return to + sizeof point.value;
}

inline double readValue(Decoder& in, bool whole) {
  if (!whole) return in.fixed<double>();
  return static_cast<double>(static_cast<int64_t>(storage::unzigzag(in.varint())));
}

inline Point readPoint(Decoder& in, int64_t& lastMs) {
  const uint64_t head = in.varint();
  lastMs = static_cast<int64_t>(lastMs + storage::unzigzag(head >> 1));
  return {lastMs, readValue(in, (head & 1) != 0)};
}

}  // namespace cairn::client::views::timeseries
