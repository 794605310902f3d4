// Recovers a block that the in-sync members have lost, from OSDs that hold older data of the group.
// Such a *source* is a joiner, or a *former member*: an OSD that has left the group, or now holds
// another shard, and has not deleted its old data yet.
//
// A source's block may be stale. But a store keeps the checksum of a damaged block. So the primary
// accepts only contents that have this checksum. In an erasure-coded pool, the primary also decodes
// the damaged block with the help of the sources' shards, and checks the result in the same way.
// The check is only as strong as CRC32C. If an application ends each block with the CRC32C of the
// preceding bytes, all versions of the block have the same checksum (see Limits in
// ARCHITECTURE.md).
//
// The cluster map does not list former members. So they *offer* their data to the primary, again
// and again, and delete it only after the primary has declined.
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
  // Takes an offer. Returns false if the group has no known damage. Returns true also if this OSD
  // cannot tell, for example because it is not the primary in the group's epoch `epoch`.
  bool offered(GroupId group, MapEpoch epoch, Holder from);

  // ---- On any OSD ----
  // Offers this OSD's old data to the group's primary. Returns true if the data must be kept.
  // Errors: those of MemberCalls. The data must be kept then, too.
  Task<Result<bool>> offer(GroupId group, uint8_t shard);
  // Serves the primary's request for one block of a shard, whatever this OSD's role in the group.
  Task<Result<HeldBlock>> serve(GroupId group, ChunkId chunk, uint8_t shard, uint32_t block);
  // Waits for the reads of serve() and salvage() that have begun in this OSD's store.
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
