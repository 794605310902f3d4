// Sums of products in GF(2^8) over whole buffers, by ISA-L: the basis of encoding, rebuilding and
// updating. into[r][i] = sum over s of coefficients[r][s] * from[s][i].
//
// Thread: any; const after construction. Buffers: any alignment, distinct, at most INT_MAX bytes.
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
  // Adds the term of one source to every row's sum in `into`.
  void addTerm(unsigned source, const uint8_t* from, uint8_t* const* into, size_t length) const;

 private:
  unsigned sources_;
  unsigned rows_;
  // Opaque: the layout depends on ISA-L's version and the processor. Always pass the tables whole.
  alignas(64) std::array<uint8_t, size_t{32} * kMaxSources * kMaxRows> tables_{};
};

}  // namespace cairn
