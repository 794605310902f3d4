// Rebuilds one member's shard of a chunk from the other shards (compare Equalizer). Used to bring a
// member up to date, to replace a lost shard, and to move a shard. Also repairs damage on in-sync
// members.
//
// One reactor thread. Errors: those of MemberCalls; kCorrupt: too much of a stripe is damaged;
// kUnavailable: too few shards can be read; kStaleEpoch: the primaryship has ended.
#pragma once

#include "osd/service/chunk_table.h"
#include "osd/service/equalizer.h"
#include "osd/service/erasure/shard_reader.h"
#include "osd/service/probe.h"
#include "osd/service/replicator.h"
#include "osd/service/throttle.h"

namespace cairn::osd {

class ShardRebuilder {
 public:
  // The references must outlive this object.
  ShardRebuilder(Env& env, Store& store, ChunkTable& chunks, const MapState& map,
                 const GroupTable& groups, MemberCalls& members, Equalizer& equalizer,
                 Replicator& replicator, ShardReader& reader, Probe& probe)
      : env_(env),
        store_(store),
        chunks_(chunks),
        map_(map),
        groups_(groups),
        members_(members),
        equalizer_(equalizer),
        replicator_(replicator),
        reader_(reader),
        probe_(probe) {}

  // Brings another member's shard up to date. Requires: the shard is already correct, except for
  // `rows` and its version. If no in-sync member has the chunk, removes it on `member`. Waits for a
  // Throttle::Turn before each batch of rows. Returns the bytes sent.
  Task<Result<uint64_t>> rows(GroupRef group, ChunkId chunk, Holder member, BlockSet rows,
                              Throttle& throttle);
  // True if any in-sync member has the chunk.
  Task<Result<bool>> exists(GroupRef group, ChunkId chunk);
  // Rewrites the blocks that in-sync members cannot read, and returns their count. Requires: the
  // rows are locked exclusively. kCorrupt if some cannot be rebuilt; the rest are still repaired.
  Task<Result<uint64_t>> heal(GroupRef group, ChunkId chunk, BlockRange rows);
  // Reads all shards of the chunk, repairs damage, and checks parity against data. A wrong shard
  // with valid checksums is rebuilt if it can be identified with certainty. Returns the number of
  // blocks written. Errors: as heal().
  Task<Result<uint64_t>> scrub(GroupRef group, ChunkId chunk, Throttle& throttle);
  // The chunk's blocks (not rows) that can be neither read nor decoded.
  Task<Result<std::vector<BlockRange>>> lost(GroupRef group, ChunkId chunk, Throttle& throttle);

 private:
  // The state of a chunk, combined over the in-sync members.
  struct Survey {
    bool exists = false;
    ChunkVersion version;
    uint32_t end = 0;  // end of the longest shard, in bytes
  };
  Task<Result<Survey>> survey(GroupRef group, ChunkId chunk, OsdId without);
  Task<Result<MemberDigest>> first(GroupRef group, ChunkId chunk, OsdId member);
  // nullopt if the chunk was removed.
  Task<Result<std::optional<Equalizer::Progress>>> stretch(GroupRef group, ChunkId chunk,
                                                           Holder member, BlockRange rows,
                                                           ChunkVersion version);
  Task<Result<uint64_t>> removeThere(GroupRef group, ChunkId chunk, Holder member);
  Task<Result<ReadData>> expected(const GroupRef& group, ChunkId chunk, Holder member,
                                  BlockRange rows);
  Task<Result<Equalizer::Progress>> levelDamaged(GroupRef group, ChunkId chunk, Holder member,
                                                 BlockRange rows, ChunkVersion version);
  Task<Result<uint64_t>> writeBlocks(const GroupRef& group, ChunkId chunk, uint8_t shard,
                                     BlockRange rows, const ReadData& data);
  bool agree(const ShardLayout& layout, const ShardRows& rows, ShardSet shards, uint32_t row);
  Task<Result<std::optional<uint32_t>>> firstWrong(GroupRef group, ChunkId chunk, BlockRange rows);
  Task<Result<uint64_t>> mendRow(GroupRef group, ChunkId chunk, uint32_t row);
  Task<Result<uint64_t>> mend(GroupRef group, ChunkId chunk, BlockRange rows);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  Equalizer& equalizer_;
  Replicator& replicator_;
  ShardReader& reader_;
  Probe& probe_;
};

}  // namespace cairn::osd
