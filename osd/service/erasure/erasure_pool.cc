#include "osd/service/erasure/erasure_pool.h"

#include <algorithm>
#include <set>

#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

ErasurePool::ErasurePool(const PoolParts& parts, ShardReader& shards, StagedSlots& slots,
                         SlotSweeper& sweeper, std::function<void(const Error&)> onStoreError)
    : env_(parts.env),
      store_(parts.store),
      chunks_(parts.chunks),
      map_(parts.map),
      groups_(parts.groups),
      gate_(parts.gate),
      members_(parts.members),
      membership_(parts.membership),
      throttle_(parts.throttle),
      damage_(parts.damage),
      probe_(parts.probe),
      shards_(shards),
      slots_(slots),
      onStoreError_(std::move(onStoreError)),
      stripes_(env_, store_, groups_, map_, membership_, parts.replicator, shards, slots, sweeper),
      resolver_(env_, store_, map_, groups_, members_, parts.replicator),
      rebuilder_(env_, store_, chunks_, map_, groups_, members_, parts.equalizer, parts.replicator,
                 shards, parts.salvager, damage_, probe_) {}

std::vector<ChunkId> ErasurePool::removedWith(std::vector<ChunkId> chunks) const {
  for (size_t i = 0, n = chunks.size(); i < n; ++i) chunks.push_back(staged(chunks[i]));
  return chunks;
}

bool ErasurePool::changesReachAll() const {
  return false;
}

// One shard cannot replace the others, so a change resolved among the in-sync members is final.
bool ErasurePool::commits(const Pool& pool, const PlacementGroup& lists) const {
  return true;
}

std::span<const OsdId> ErasurePool::mayReturn(const PlacementGroup& lists) const {
  return lists.complete;
}

// ---- Peering and recovery ----

Task<Result<void>> ErasurePool::reconcile(GroupRef group, Histories histories) {
  StripeResolver::Known known{histories.committed, histories.from, histories.last,
                              std::move(histories.here)};
  for (const auto& [member, there] : histories.others)
    known.changed.insert(known.changed.end(), there.begin(), there.end());
  std::optional<OsdId> failed;
  auto alone = [&]() -> Task<Result<void>> {
    if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    if (groups_.lists(group->id)->complete.empty()) co_return Result<void>{};
    CO_TRY(co_await membership_.excludeComplete(group));
    // Restart peering, to query the members again.
    co_return fail(Errc::kUnavailable, "the group changed meanwhile");
  };
  auto done = co_await resolver_.resolve(group, std::move(known), alone, failed);
  if (done || !failed) co_return done;
  const Errc code = done.error().code;
  if (*failed == map_.self()) {
    if (code == Errc::kCorrupt || code == Errc::kIo) onStoreError_(done.error());
  } else if (code == Errc::kUnavailable || code == Errc::kNoSpace) {
    CO_TRY(co_await membership_.exclude(group, *failed));
  }
  co_return done;
}

Task<Result<bool>> ErasurePool::exists(GroupRef group, ChunkId chunk) {
  std::optional<OsdId> failed;
  co_return co_await rebuilder_.exists(group, chunk, members_.sources(group->id), failed);
}

Task<Result<uint64_t>> ErasurePool::bringUp(GroupRef group, ChunkId chunk, Holder member,
                                            BlockSet blocks) {
  return rebuilder_.rows(std::move(group), chunk, member, std::move(blocks), throttle_);
}

// ---- Scrub ----

// Every change affects all parity shards, so they have the same version, and no shard has a greater
// one. Every row with data has parity, so they have the same block count, and no shard has more. A
// light scrub examines the chunks that violate this.
Agreement ErasurePool::agreement(const Pool& pool, const PlacementGroup& lists,
                                 const ChunkCopies& copies) const {
  const auto holdsParity = [&](OsdId id) { return lists.shardOf(id) >= pool.ecData; };
  const auto parities = std::ranges::count_if(lists.osds, holdsParity);
  std::set<ChunkVersion> data, parity;
  std::set<uint32_t> dataBlocks, parityBlocks;
  for (const auto& [id, copy] : copies) {
    (holdsParity(id) ? parity : data).insert(copy.version);
    (holdsParity(id) ? parityBlocks : dataBlocks).insert(copy.blocks);
  }
  auto even = [&](const auto& ofData, const auto& ofParity) {
    return parities == 0 ||
           (ofParity.size() == 1 && (ofData.empty() || *ofData.rbegin() <= *ofParity.rbegin()));
  };
  const bool versions =
      std::ranges::count_if(copies, [&](const auto& c) { return holdsParity(c.first); }) ==
          parities &&
      even(data, parity);
  return {true, versions, even(dataBlocks, parityBlocks)};
}

Task<Result<Mended>> ErasurePool::mend(GroupRef group, ChunkId chunk) {
  const uint64_t healedBefore = probe_.healed;
  auto done = co_await rebuilder_.scrub(group, chunk, throttle_);
  if (!done && done.error().code != Errc::kCorrupt) co_return fail(done.error());
  std::vector<BlockRange> blocks;
  if (!done) {
    auto lost = co_await rebuilder_.lost(group, chunk, throttle_);
    CO_TRY(lost);
    blocks = std::move(*lost);
  }
  co_return Mended{probe_.healed - healedBefore, std::move(blocks)};
}

}  // namespace cairn::osd
