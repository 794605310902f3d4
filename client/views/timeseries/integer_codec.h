// Lossless compression of a list of 64-bit integers: timestamps, or decimal values scaled to
// integers. The encoder predicts each integer, and stores only the error of the prediction. It
// chooses the predictor and the code for the errors to suit the list. FORMAT.md has the details.
#pragma once

#include <span>

#include "client/views/storage/coding.h"

namespace cairn::client::views::timeseries {

// putIntegers() does not store the list's length: give readIntegers() a span of that length.
void putIntegers(std::string& to, std::span<const uint64_t> values);
void readIntegers(storage::Decoder& in, std::span<uint64_t> values);

}  // namespace cairn::client::views::timeseries
