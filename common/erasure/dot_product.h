// Computes sums of products in GF(2^8) over whole buffers, using ISA-L. Encoding, rebuilding of
// shards and updating of parity all use this operation. For each row r and each byte position i:
// into[r][i] = the sum, over all sources s, of coefficients[r][s] * from[s][i].
//
// An object does not change after construction, so any thread may use it. Buffers may have any
// alignment, must be distinct, and may hold at most INT_MAX bytes.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace cairn {

class DotProduct {
 public:
  static constexpr unsigned kMaxSources = 16, kMaxRows = 4;

  // `coefficients` is row-major, with `sources` entries per row.
  DotProduct(unsigned sources, unsigned rows, std::span<const uint8_t> coefficients);

  // For each row r, overwrites into[r] with that row's sum over all buffers in `from`.
  void compute(const uint8_t* const* from, uint8_t* const* into, size_t length) const;
  // For each row r, adds coefficients[r][source] * from[i] to every byte into[r][i].
  void addTerm(unsigned source, const uint8_t* from, uint8_t* const* into, size_t length) const;

 private:
  unsigned sources_;
  unsigned rows_;
  // The layout of these tables depends on ISA-L's version and on the processor. Treat the array as
  // opaque, and always pass the whole array to ISA-L.
  alignas(64) std::array<uint8_t, size_t{32} * kMaxSources * kMaxRows> tables_{};
};

}  // namespace cairn
