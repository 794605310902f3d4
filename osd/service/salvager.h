// Recovers a block that the in-sync members have lost. The block comes from a *source*: an OSD that
// holds older data of the group. A source is either a joining member or a former member. A *former
// member* has left the group or now holds another shard, but has not deleted its old data yet.
//
// A source's block may be stale. But an in-sync member still has the checksum of its damaged block.
// So the primary accepts only contents that have this checksum. In an erasure-coded pool, the
// primary also decodes the damaged block with the help of the sources' shards, and checks the
// result in the same way.
// The check is only as strong as CRC32C. If an application ends each block with the CRC32C of the
// preceding bytes, all versions of the block have the same checksum. A stale version then passes
// the check (see Limits in ARCHITECTURE.md).
//
// The cluster map does not list former members. So each former member repeatedly *offers* its data
// to the primary, and deletes the data only after the primary has declined the offer.
//
// One reactor thread.
#pragma once

#include <functional>

#include "osd/service/chunk_table.h"
#include "osd/service/damage_list.h"
#include "osd/service/erasure/shard_reader.h"

namespace cairn::osd {

class Salvager {
 public:
  // The references must outlive this object. `dropping` is Recovery::dropping().
  Salvager(Env& env, Store& store, ChunkTable& chunks, const MapState& map,
           const GroupTable& groups, MemberCalls& members, ShardReader& shards, DamageList& damage,
           std::function<bool(GroupId)> dropping)
      : env_(env),
        store_(store),
        chunks_(chunks),
        map_(map),
        groups_(groups),
        members_(members),
        shards_(shards),
        damage_(damage),
        dropping_(std::move(dropping)),
        reading_(env.reactor) {}

  // ---- On the primary ----
  // Returns the right contents of `block`, for each shard where it is damaged and can be recovered.
  // A replicated pool has only shard 0. Writes nothing. Requires: the block is locked exclusively.
  Task<ShardRows> salvage(GroupRef group, ChunkId chunk, uint32_t block);
  // Handles an offer from a former member. Returns false, which declines the offer, if the group
  // has no known damage. Returns true if the group has damage or if this OSD cannot tell. For
  // example, returns true if this OSD is not the primary, or if the group's epoch differs from
  // `epoch`.
  bool offered(GroupId group, MapEpoch epoch, Holder from);

  // ---- On any OSD ----
  // Offers this OSD's old data to the group's primary. Returns true if the data must be kept.
  // Errors: those of MemberCalls. After an error, the data must also be kept.
  Task<Result<bool>> offer(GroupId group, uint8_t shard);
  // Serves the primary's request for one block of a shard, whatever this OSD's role in the group.
  Task<Result<HeldBlock>> serve(GroupId group, ChunkId chunk, uint8_t shard, uint32_t block);
  // Waits until serve() and salvage() have finished their current reads from this OSD's store.
  Task<void> drain();

 private:
  Task<Result<HeldBlock>> ask(GroupId group, ChunkId chunk, Holder holder, uint32_t block);
  Task<Result<HeldBlock>> readHere(GroupId group, ChunkId chunk, uint8_t shard, uint32_t block);

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  const MapState& map_;
  const GroupTable& groups_;
  MemberCalls& members_;
  ShardReader& shards_;
  DamageList& damage_;
  const std::function<bool(GroupId)> dropping_;
  AsyncMutex reading_;
};

}  // namespace cairn::osd
