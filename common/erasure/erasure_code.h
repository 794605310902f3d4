// A Reed-Solomon code k+m over GF(2^8): m parity shards are computed from k data shards, and any k
// shards can rebuild the rest. The concepts, the matrix and the costs are in README.md.
//
// Shards are numbered: data 0 to k-1, parity k to k+m-1. All shards of a call have the same length,
// from 0 to INT_MAX bytes, and may have any alignment. Byte i of a shard depends only on byte i of
// the other shards, so a call may work on any range of a stripe. Buffers of one call must not
// overlap.
//
// Thread: several threads may use one object at once. No call waits. Corruption is not detected, so
// the caller must verify the checksums of its input.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <span>
#include <vector>

#include "common/base/result.h"
#include "common/erasure/dot_product.h"

namespace cairn {

using ShardSet = uint32_t;  // bit i: shard i

class ErasureCode {
 public:
  static constexpr unsigned kMinData = 2, kMaxData = DotProduct::kMaxSources;
  static constexpr unsigned kMinParity = 1, kMaxParity = DotProduct::kMaxRows;
  static constexpr size_t kMaxDecoders = 64;  // size of the decoder cache; about 2 KiB per decoder

  static constexpr bool supports(unsigned k, unsigned m) {
    return k >= kMinData && k <= kMaxData && m >= kMinParity && m <= kMaxParity;
  }
  // Requires: `supports(k, m)`. Keep one object per pool, because the object caches *decoders*. A
  // decoder holds the coefficients that rebuild one set of shards from another set.
  ErasureCode(unsigned k, unsigned m);
  ErasureCode(const ErasureCode&) = delete;
  ErasureCode& operator=(const ErasureCode&) = delete;

  [[nodiscard]] unsigned dataShards() const { return k_; }
  [[nodiscard]] unsigned parityShards() const { return m_; }
  [[nodiscard]] unsigned shards() const { return k_ + m_; }

  // Overwrites all m parity shards.
  void encode(std::span<const uint8_t* const> data, std::span<uint8_t* const> parity,
              size_t length) const;

  // Rebuilds the `wanted` shards (data or parity) from the `present` ones. A present shard i is
  // read from from[i], and a wanted shard i is written to into[i]. All other entries are ignored.
  // `from` and `into` may be the same array. If more than k shards are present, only the k with the
  // lowest numbers are read. The call allocates no memory if a recent call read the same k shards
  // and had the same `wanted`.
  // Requires: `wanted` and `present` are disjoint.
  // Errors: kUnavailable if fewer than k shards are present; nothing is written then.
  Result<> reconstruct(std::span<const uint8_t* const> from, ShardSet present,
                       std::span<uint8_t* const> into, ShardSet wanted, size_t length) const;

  // Brings all m parity shards up to date after a change of data shard `shard`: `delta` is the XOR
  // of its old and new bytes. The change is XORed into `parity`, so a second identical call undoes
  // the first.
  void parityDelta(unsigned shard, const uint8_t* delta, std::span<uint8_t* const> parity,
                   size_t length) const;

  [[nodiscard]] size_t cachedDecoders() const;

 private:
  struct Pattern {
    ShardSet sources;  // the k shards that are read
    ShardSet wanted;
    auto operator<=>(const Pattern&) const = default;
  };
  struct Cached {
    std::shared_ptr<const DotProduct> decoder;
    uint64_t lastUse;
  };
  std::shared_ptr<const DotProduct> decoderFor(Pattern pattern) const;
  [[nodiscard]] DotProduct makeDecoder(Pattern pattern) const;

  const unsigned k_, m_;
  // The generator matrix: k+m rows of k coefficients. Shard i is row i times the data shards.
  const std::vector<uint8_t> generator_;
  const DotProduct encoder_;

  mutable std::mutex mutex_;  // guards the members below
  mutable std::map<Pattern, Cached> decoders_;
  mutable uint64_t uses_ = 0;
};

}  // namespace cairn
