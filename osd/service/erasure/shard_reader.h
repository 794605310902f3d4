// Reads rows of a chunk's shards. Row r is block r of each shard (shard_layout.h). Each shard is
// read from its *holder*: the in-sync member that stores it. If the holder is missing or cannot
// supply the rows, the rows are decoded from other shards. All reads verify checksums.
//
// Runs on the primary. One reactor thread. Requires: the caller holds a shared or exclusive lock on
// the rows, and one call asks for at most 4 MiB of each shard.
#pragma once

#include <map>
#include <memory>

#include "common/base/env.h"
#include "osd/service/erasure/shard_layout.h"
#include "osd/service/group_table.h"
#include "osd/service/member_calls.h"

namespace cairn::osd {

// The same rows of several shards, each in the form that Store::read returns.
using ShardRows = std::map<uint8_t, ReadData>;

class ShardReader {
 public:
  // The references must outlive this object.
  ShardReader(Env& env, Store& store, const MapState& map, const GroupTable& groups,
              MemberCalls& members)
      : env_(env), store_(store), map_(map), groups_(groups), members_(members) {}

  // Reads rows of one shard from its holder. kUnavailable: there is no holder, or it does not
  // reply. kCorrupt, kIo: the rows are damaged on the holder.
  Task<Result<ReadData>> direct(GroupRef group, ChunkId chunk, uint8_t shard, BlockRange rows,
                                Via via = Via::kDisk);

  struct Decoded {
    ShardRows rows;             // includes all wanted shards
    ShardSet read = 0;          // shards that were read, not decoded
    ShardSet damaged = 0;       // shards that their holder could not read
    uint64_t fetchedBytes = 0;  // from other OSDs
  };
  // Returns `rows` of the shards in `wanted`, read or decoded. Does not read the shards in `avoid`.
  // Errors: kCorrupt if too few shards are intact; kUnavailable if too few shards are reachable.
  Task<Result<Decoded>> rows(GroupRef group, ChunkId chunk, ShardSet wanted, BlockRange rows,
                             ShardSet avoid = 0, Via via = Via::kDisk);
  // Like rows(), but decodes the suspect() shards, and asks their holders only if that fails. So
  // kCorrupt never hides rows that such a holder may have. Not for scrubs and repairs, which must
  // see the stored rows.
  Task<Result<Decoded>> contents(GroupRef group, ChunkId chunk, ShardSet wanted, BlockRange rows,
                                 Via via = Via::kDisk);
  // The shards whose holders did not answer lately, if the other shards are enough to decode them.
  // Pings these holders, so that they are used again when they answer.
  ShardSet suspect(const GroupRef& group);

  // The holders of the data shards with these blocks of a chunk. Needs no lock.
  [[nodiscard]] std::vector<OsdId> holdersOf(const GroupId& group, BlockRange blocks) const;
  // The shards that in-sync members hold.
  [[nodiscard]] ShardSet held(const GroupRef& group) const;
  [[nodiscard]] const ErasureCode& code(const ShardLayout& layout);
  // The group's pool in the current map. Null if the pool is gone or is not erasure-coded.
  [[nodiscard]] const Pool* pool(const GroupId& group) const;
  // Computes the shards in `missing`, and adds them to `rows`. `blocks` is the number of rows per
  // shard. Requires: `rows` already holds enough shards for decoding.
  Result<void> decode(const ShardLayout& layout, ShardSet missing, uint32_t blocks,
                      ShardRows& rows);

 private:
  // The shards to decode from first. Each call to an unreachable holder would cost a timeout.
  [[nodiscard]] ShardSet preferred(const GroupRef& group) const;

  Env& env_;
  Store& store_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  std::map<std::pair<uint32_t, uint32_t>, std::unique_ptr<ErasureCode>> codes_;
};

// The bytes of `data`, or the bytes of `zeros` if `data` is a hole.
const uint8_t* bytesOrZeros(const ReadData& data, const Buffer& zeros);

}  // namespace cairn::osd
