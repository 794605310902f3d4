// The PoolKind (pool_kind.h) of erasure-coded pools, in which every member of a group holds one
// shard of each chunk. A *row* is a block position within a shard: row r is block r of each shard.
#pragma once

#include "osd/service/damage_list.h"
#include "osd/service/erasure/shard_rebuilder.h"
#include "osd/service/erasure/stripe_resolver.h"
#include "osd/service/erasure/stripe_writer.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

class ErasurePool final : public PoolKind {
 public:
  // The references must outlive this object.
  ErasurePool(const PoolParts& parts, ShardReader& shards, StagedSlots& slots, SlotSweeper& sweeper,
              std::function<void(const Error&)> onStoreError);
  // Waits for the changes that are acknowledged but not yet applied.
  Task<void> close() { return stripes_.close(); }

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
  // Returns kCorrupt if it meets a damaged shard. Requires: the rows that hold `blocks` are locked.
  Task<Result<ReadData>> readBlocks(GroupRef group, ChunkId chunk, BlockRange blocks);
  // Like readBlocks(), but repairs the damage. Returns the data even if a member refuses the
  // repair. Requires: the rows are locked exclusively.
  Task<Result<ReadData>> readHealed(GroupRef group, ChunkId chunk, BlockRange blocks);
  // Reads the block at `offset`, or decodes it if it is damaged. Requires: its row is locked.
  Task<Result<ReadData>> decodeBlock(GroupRef group, ChunkId chunk, uint32_t offset);
  ReadData joined(const ShardLayout& layout, BlockRange blocks, const ShardRows& shards,
                  BlockRange rows);
  struct RowLock;
  Task<Result<std::shared_ptr<RowLock>>> lockRows(const Context& ctx, ChunkId chunk,
                                                  BlockRange blocks, bool exclusive,
                                                  Served& served);
  // Like lockRows(), but locks exclusively, for a change. Returns kStale if the chunk was removed.
  // If `ctx.written` is set, the sender knows that the chunk was written. In that case the call
  // also returns kStale if no shard of the chunk exists.
  Task<Result<std::shared_ptr<RowLock>>> lockRowsToChange(const Context& ctx, ChunkId chunk,
                                                          BlockRange blocks, Served& served);
  // Like exists(), but for a client's request: excludes a member whose answer is missing.
  Task<Result<bool>> hasShards(GroupRef group, ChunkId chunk);
  // Call for a chunk that is known to have been written. kStale if no shard of it exists.
  Task<Result<void>> checkShards(const Served& served, ChunkId chunk);
  Task<Result<OutMessage>> changeAll(Context ctx, Served served, ChunkId chunk,
                                     std::vector<StripeWriter::Change> changes, Held lock);
  // Null if the pool is gone.
  [[nodiscard]] const Pool* erasurePool(const Context& ctx) const;

  Env& env_;
  Store& store_;
  ChunkTable& chunks_;
  MapState& map_;
  GroupTable& groups_;
  RequestGate& gate_;
  MemberCalls& members_;
  Membership& membership_;
  Throttle& throttle_;
  DamageList& damage_;
  Probe& probe_;
  ShardReader& shards_;
  StagedSlots& slots_;
  const std::function<void(const Error&)> onStoreError_;
  StripeWriter stripes_;
  StripeResolver resolver_;
  ShardRebuilder rebuilder_;
};

}  // namespace cairn::osd
