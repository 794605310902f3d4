// The ids of chunks and groups in erasure-coded pools.
//
// On the wire a shard has the id of its chunk; the cluster map says which shard the receiver holds.
// In the store, the shard number is part of both the chunk id and the group id. Example: an OSD
// held shard 1 of a group and is later given shard 3. The store keeps the data of shard 1 under a
// different group id, so that data is never mistaken for shard 3.
//
// Each chunk may have a companion in the same group, its *staged chunk* (staged_op.h). The staged
// chunk holds the slots in which changes of the original chunk are staged. Its id is the id of the
// original chunk with the top bit set. Replicated pools have only shard 0 and no staged chunks, so
// their ids are the same on the wire and in the store.
#pragma once

#include "common/base/ids.h"
#include "osd/store.h"

namespace cairn::osd {

namespace detail {
inline constexpr uint64_t kStagedBit = uint64_t{1} << 63;
inline constexpr unsigned kChunkShardBit = 56, kGroupShardBit = 24;
inline constexpr uint64_t kChunkShardMask = uint64_t{0x1f} << kChunkShardBit;
inline constexpr uint32_t kGroupShardMask = uint32_t{0x1f} << kGroupShardBit;
}  // namespace detail

constexpr ChunkId staged(ChunkId chunk) {
  return ChunkId{chunk.value | detail::kStagedBit};
}
constexpr bool isStaged(ChunkId chunk) {
  return (chunk.value & detail::kStagedBit) != 0;
}
constexpr ChunkId unstaged(ChunkId chunk) {
  return ChunkId{chunk.value & ~detail::kStagedBit};
}

constexpr ChunkId inStore(ChunkId chunk, uint8_t shard) {
  return ChunkId{chunk.value | uint64_t{shard} << detail::kChunkShardBit};
}
constexpr ChunkId onWire(ChunkId stored) {
  return ChunkId{stored.value & ~detail::kChunkShardMask};
}
constexpr GroupId inStore(GroupId group, uint8_t shard) {
  return {group.pool, PgIndex{group.pg.value | uint32_t{shard} << detail::kGroupShardBit}};
}
constexpr GroupId onWire(GroupId stored) {
  return {stored.pool, PgIndex{stored.pg.value & ~detail::kGroupShardMask}};
}
constexpr uint8_t shardOf(GroupId stored) {
  return static_cast<uint8_t>((stored.pg.value & detail::kGroupShardMask) >>
                              detail::kGroupShardBit);
}

}  // namespace cairn::osd
