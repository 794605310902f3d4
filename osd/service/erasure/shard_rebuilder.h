// Rebuilds one member's shard of a chunk from the other shards. (In replicated pools, Equalizer has
// this role.) Used to bring a member up to date, to replace a lost shard, and to move a shard. Also
// repairs damage on in-sync members. A *row* is a block position within a shard: row r is block r
// of each shard.
//
// One reactor thread. Errors: kCorrupt if too much of a stripe is damaged; kUnavailable if too few
// shards can be read; kStaleEpoch if this OSD has ceased to be the primary; any error of
// MemberCalls.
#pragma once

#include "osd/service/chunk_table.h"
#include "osd/service/equalizer.h"
#include "osd/service/erasure/shard_reader.h"
#include "osd/service/probe.h"
#include "osd/service/replicator.h"
#include "osd/service/salvager.h"
#include "osd/service/throttle.h"

namespace cairn::osd {

class ShardRebuilder {
 public:
  // The references must outlive this object.
  ShardRebuilder(Env& env, Store& store, ChunkTable& chunks, const MapState& map,
                 const GroupTable& groups, MemberCalls& members, Equalizer& equalizer,
                 Replicator& replicator, ShardReader& reader, Salvager& salvager,
                 DamageList& damage, Probe& probe)
      : env_(env),
        store_(store),
        chunks_(chunks),
        map_(map),
        groups_(groups),
        members_(members),
        equalizer_(equalizer),
        replicator_(replicator),
        reader_(reader),
        salvager_(salvager),
        damage_(damage),
        probe_(probe) {}

  // Brings the shard on `member` up to date: the shard's blocks in `rows`, and the shard's chunk
  // version. If no in-sync member has the chunk, removes the chunk on `member`. Waits for
  // `throttle` before each batch of rows. Returns the bytes sent.
  // Requires: `member` is another OSD, and the shard's other blocks are already up to date.
  Task<Result<uint64_t>> rows(GroupRef group, ChunkId chunk, Holder member, BlockSet rows,
                              Throttle& throttle);
  // True if this OSD or any of `members` has the chunk, even if calls to others fail. If the error
  // is that of another member, sets `failed` to that member. `failed` must outlive the call.
  Task<Result<bool>> exists(GroupRef group, ChunkId chunk, std::vector<OsdId> members,
                            std::optional<OsdId>& failed);
  // Rewrites the blocks that in-sync members cannot read, and returns their count. Requires: the
  // rows are locked exclusively. Returns kCorrupt if some blocks cannot be rebuilt; the other
  // blocks are still repaired.
  Task<Result<uint64_t>> heal(GroupRef group, ChunkId chunk, BlockRange rows);
  // Reads all shards of the chunk, repairs damage, and checks parity against data. Parity and data
  // may disagree although all checksums are valid. If scrub() can then tell for certain which shard
  // is wrong, it rebuilds that shard. If it cannot tell, it returns kCorrupt. Returns the number of
  // blocks written. Other errors: as heal().
  Task<Result<uint64_t>> scrub(GroupRef group, ChunkId chunk, Throttle& throttle);
  // The blocks that can be neither read nor decoded. These are the chunk's block numbers, not rows.
  Task<Result<std::vector<BlockRange>>> lost(GroupRef group, ChunkId chunk, Throttle& throttle);

 private:
  // The state of a chunk, combined over the in-sync members.
  struct Survey {
    bool exists = false;
    ChunkVersion version;
    uint32_t end = 0;  // end of the longest shard, in bytes
  };
  // If the survey is for the rebuild of a `joiner`, asks only MemberCalls::sources().
  Task<Result<Survey>> survey(GroupRef group, ChunkId chunk, std::optional<OsdId> joiner);
  Task<Result<MemberDigest>> stat(GroupRef group, ChunkId chunk, OsdId member);
  // nullopt if the chunk was removed.
  Task<Result<std::optional<Equalizer::Progress>>> stretch(GroupRef group, ChunkId chunk,
                                                           Holder member, BlockRange rows,
                                                           ChunkVersion version);
  Task<Result<uint64_t>> removeThere(GroupRef group, ChunkId chunk, Holder member);
  struct Expected : ReadData {
    uint64_t fetchedBytes = 0;  // see ShardReader::Decoded
    bool firstStored = false;   // see Equalizer::Progress
  };
  Task<Result<Expected>> expected(const GroupRef& group, ChunkId chunk, Holder member,
                                  BlockRange rows);
  Task<Result<Equalizer::Progress>> levelDamaged(GroupRef group, ChunkId chunk, Holder member,
                                                 BlockRange rows, ChunkVersion version);
  Task<Result<uint64_t>> writeBlocks(const GroupRef& group, ChunkId chunk, uint8_t shard,
                                     BlockRange rows, const ReadData& data);
  bool agree(const ShardLayout& layout, const ShardRows& rows, ShardSet shards, uint32_t row);
  Result<std::optional<uint32_t>> firstWrong(const Group& group, BlockRange rows,
                                             const ShardReader::Decoded& read);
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
  Salvager& salvager_;
  DamageList& damage_;
  Probe& probe_;
};

}  // namespace cairn::osd
