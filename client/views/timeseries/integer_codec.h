// Lossless compression of a list of 64-bit integers: times, and the digits of values. The encoder
// measures which predictor and which code fit the list. FORMAT.md describes the bytes.
#pragma once

#include <span>

#include "client/views/storage/coding.h"

namespace cairn::client::views::timeseries {

// Does not store the length of the list, so readIntegers() needs a span of the same length.
void putIntegers(std::string& to, std::span<const uint64_t> values);
void readIntegers(storage::Decoder& in, std::span<uint64_t> values);

}  // namespace cairn::client::views::timeseries
