// Implements pool_kind.h for pools in which every member of a group holds a whole copy of each
// chunk.
#pragma once

#include "osd/service/copy_vote.h"
#include "osd/service/damage_list.h"
#include "osd/service/healer.h"
#include "osd/service/pool_kind.h"
#include "osd/service/replicator.h"

namespace cairn::osd {

class ReplicatedPool final : public PoolKind {
 public:
  // `healer` must outlive this object.
  ReplicatedPool(const PoolParts& parts, Healer& healer);

  Task<Result<OutMessage>> read(Context ctx, ChunkId chunk, uint32_t offset,
                                uint32_t length) override;
  Task<Result<OutMessage>> extents(Context ctx, ChunkId chunk, uint32_t offset) override;
  Task<Result<OutMessage>> write(Context ctx, ChunkId chunk, uint32_t offset, uint32_t length,
                                 Buffer payload, Bytes crcs) override;
  Task<Result<OutMessage>> zero(Context ctx, ChunkId chunk, uint32_t offset,
                                uint32_t length) override;
  Task<Result<OutMessage>> allocate(Context ctx, ChunkId chunk, uint32_t offset,
                                    uint32_t length) override;
  Task<Result<OutMessage>> clone(Context ctx, Mutation what, bool sourceWritten) override;
  [[nodiscard]] std::vector<ChunkId> removedWith(std::vector<ChunkId> chunks) const override;

  [[nodiscard]] bool changesReachAll() const override;
  [[nodiscard]] bool commits(const Pool& pool, const PlacementGroup& lists) const override;
  [[nodiscard]] std::span<const OsdId> mayReturn(const PlacementGroup& lists) const override;

  Task<Result<void>> reconcile(GroupRef group, Histories histories) override;
  Task<Result<bool>> exists(GroupRef group, ChunkId chunk) override;
  Task<Result<uint64_t>> bringUp(GroupRef group, ChunkId chunk, Holder member,
                                 BlockSet blocks) override;

  [[nodiscard]] Agreement agreement(const Pool& pool, const PlacementGroup& lists,
                                    const ChunkCopies& copies) const override;
  Task<Result<Mended>> mend(GroupRef group, ChunkId chunk) override;

 private:
  // ---- requests.cc ----
  // Copies the chunk from another in-sync member to this OSD. Used when the chunk is known to hold
  // data but is missing on this OSD. Errors: kStale if no in-sync member has the chunk.
  Task<Result<void>> recall(GroupRef group, ChunkId chunk);
  // Admits a client's mutation (RequestGate::admit) and locks its blocks. If this OSD lacks a chunk
  // that is known to hold data, first calls recall() for that chunk. Two chunks are checked:
  //  - the mutation's chunk, which is known to hold data if `ctx.written` is set;
  //  - the source of a clone, which is known to hold data if `sourceWritten` is set.
  // Errors: kStale if one of the two chunks was removed or is lost.
  Task<Result<Locked>> lockToChange(const Context& ctx, const Mutation& m, Served& served,
                                    bool sourceWritten = false);
  // `locked` covers the blocks of all pieces, and outlives the call.
  Task<Result<OutMessage>> mutateAll(Context ctx, Served served, std::vector<Mutation> pieces,
                                     const Locked& locked);

  // ---- replicated_pool.cc ----
  Task<Result<void>> healAlone(GroupRef group, ChunkId chunk);
  Task<Result<void>> reconcileMember(GroupRef group, OsdId member, Backlog chunks);
  Task<Result<uint64_t>> equalize(GroupRef group, OsdId member, ChunkId chunk, BlockSet blocks);

  Env& env_;
  Store& store_;
  DiskQueues& disks_;
  ChunkTable& chunks_;
  MapState& map_;
  GroupTable& groups_;
  RequestGate& gate_;
  Membership& membership_;
  Equalizer& equalizer_;
  Replicator& replicator_;
  Throttle& throttle_;
  DamageList& damage_;
  Probe& probe_;
  Healer& healer_;
  CopyVote vote_;
  Semaphore chunksAtOnce_;
};

}  // namespace cairn::osd
