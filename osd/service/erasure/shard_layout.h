// How a chunk of an erasure-coded pool lies on its shards.
//
// A *unit* is a run of `unit` consecutive blocks. A stripe has one unit on each data shard, and one
// computed unit on each parity shard. The fields `data` and `parity` count these shards. *Row* r of
// a shard is the shard's r-th block. Stripe s of a chunk takes the rows [s * unit, (s + 1) * unit)
// of every shard. Row r of the parity shards is computed only from row r of the data shards. All
// sizes are in blocks of 4 KiB.
//
// For example, with data = 2 and unit = 16:
//
//                             shard 0          shard 1
//   stripe 0, rows  0 .. 15   blocks  0 .. 15  blocks 16 .. 31
//   stripe 1, rows 16 .. 31   blocks 32 .. 47  blocks 48 .. 63
//
// Pure; any thread.
#pragma once

#include <vector>

#include "common/cluster/cluster_map.h"
#include "common/erasure/erasure_code.h"
#include "osd/service/block_range.h"

namespace cairn::osd {

// The set that contains only `shard`.
constexpr ShardSet bit(uint8_t shard) {
  return ShardSet{1} << shard;
}

struct ShardLayout {
  uint32_t data = 0, parity = 0;
  uint32_t unit = 0;  // blocks per unit

  static ShardLayout of(const Pool& pool);

  [[nodiscard]] uint32_t shards() const { return data + parity; }
  [[nodiscard]] uint32_t stripe() const { return data * unit; }  // data blocks per stripe
  // The number of rows per shard. A chunk's last stripe may be short: its blocks past the end of
  // the chunk are always holes.
  [[nodiscard]] uint32_t rows() const;
  [[nodiscard]] ShardSet dataShards() const { return (ShardSet{1} << data) - 1; }
  [[nodiscard]] ShardSet parityShards() const { return ((ShardSet{1} << parity) - 1) << data; }

  [[nodiscard]] uint8_t shardOf(uint32_t block) const {
    return static_cast<uint8_t>(block / unit % data);
  }
  [[nodiscard]] uint32_t rowOf(uint32_t block) const {
    return block / stripe() * unit + block % unit;
  }
  [[nodiscard]] uint32_t blockAt(uint8_t shard, uint32_t row) const {
    return row / unit * stripe() + shard * unit + row % unit;
  }
  // The rows of one data shard that hold blocks of the range; perhaps none.
  [[nodiscard]] BlockRange rowsOf(BlockRange blocks, uint8_t shard) const;
  // The smallest row range that contains rowsOf(blocks, shard) for every data shard. Requires:
  // `blocks` is not empty.
  [[nodiscard]] BlockRange rowsOf(BlockRange blocks) const;
  // The data shards that hold blocks of the range.
  [[nodiscard]] ShardSet shardsOf(BlockRange blocks) const;

  // Cuts the range into pieces. If the range covers only a part of some stripe, that part is a
  // piece of its own. Each other piece consists of whole stripes: as many as fit into `most`
  // blocks, but at least one stripe.
  [[nodiscard]] std::vector<BlockRange> pieces(BlockRange blocks, uint32_t most) const;
  [[nodiscard]] bool wholeStripes(BlockRange blocks) const;
};

}  // namespace cairn::osd
