// Lossless compression of the values of one series, given as the bits of IEEE 754 doubles. The
// encoder tries the codecs that may suit the values, and keeps the smallest result. See FORMAT.md.
#pragma once

#include <span>

#include "client/views/storage/coding.h"

namespace cairn::client::views::timeseries {

// The first byte of an encoded list of values names its codec.
enum class ValueCodec : uint8_t { kRaw, kConstant, kDecimal, kNearDecimal, kDictionary, kXor };

// putValues() requires at least one value. It does not store the number of values, so the span
// given to readValues() must be as long as the span that was given to putValues().
void putValues(std::string& to, std::span<const uint64_t> values);
void readValues(storage::Decoder& in, std::span<uint64_t> values);

}  // namespace cairn::client::views::timeseries
