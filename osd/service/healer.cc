#include "osd/service/healer.h"

#include "common/logging/log.h"

namespace cairn::osd {

Task<Result<uint64_t>> Healer::heal(GroupRef group, ChunkId chunk, BlockRange range) {
  uint64_t healed = 0;
  Result<void> outcome;
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto own = co_await store_.read(chunk, static_cast<uint32_t>(block * kBlockSize),
                                    static_cast<uint32_t>(kBlockSize));
    if (own) continue;
    if (own.error().code != Errc::kCorrupt) co_return fail(own.error());
    auto done = co_await healBlock(group, chunk, block);
    if (done)
      ++healed;
    else if (outcome || outcome.error().code == Errc::kCorrupt)
      outcome = std::move(done);  // kCorrupt must not hide a block that may still be repaired
  }
  CO_TRY(outcome);
  co_return healed;
}

Task<Result<ReadData>> Healer::fetch(const GroupRef& group, ChunkId chunk, uint32_t block,
                                     OsdId member) {
  return members_.fetch(member, group->id, chunk, static_cast<uint32_t>(block * kBlockSize),
                        kBlockSize);
}

Task<Result<void>> Healer::put(const GroupRef& group, ChunkId chunk, uint32_t block,
                               ReadData good) {
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  const auto offset = static_cast<uint32_t>(block * kBlockSize);
  const Stamp unchanged{group->id, {}, {}};
  auto done = good.hole ? co_await store_.zero(chunk, offset, kBlockSize, unchanged)
                        : co_await store_.write(chunk, offset, std::move(good.data),
                                                std::move(good.crcs), unchanged);
  if (!done && (done.error().code == Errc::kIo || done.error().code == Errc::kCorrupt)) {
    onStoreError_(done.error());
    co_return fail(Errc::kUnavailable, "the store failed: " + done.error().message);
  }
  co_return done;
}

Task<Result<void>> Healer::take(GroupRef group, ChunkId chunk, uint32_t block, OsdId member) {
  auto theirs = co_await fetch(group, chunk, block, member);
  CO_TRY(theirs);
  co_return co_await put(group, chunk, block, std::move(*theirs));
}

Task<Result<void>> Healer::repair(const GroupRef& group, ChunkId chunk, uint32_t block,
                                  ReadData good) {
  CO_TRY(co_await put(group, chunk, block, std::move(good)));
  ++probe_.healed;
  env_.log.warning("a damaged block was repaired", {{"chunk", chunk.value}, {"block", block}});
  co_return Result<void>{};
}

Task<Result<void>> Healer::healBlock(const GroupRef& group, ChunkId chunk, uint32_t block) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr)
    co_return fail(Errc::kStaleEpoch, "not the primary any more");
  const std::vector<OsdId> others(lists->osds.begin() + 1, lists->osds.end());
  std::optional<Error> unheard;
  for (OsdId other : others) {
    auto good = co_await fetch(group, chunk, block, other);
    if (good) co_return co_await repair(group, chunk, block, std::move(*good));
    const Errc code = good.error().code;
    if (code != Errc::kCorrupt && code != Errc::kIo) unheard = std::move(good).error();
  }
  if (ShardRows found = co_await salvager_.salvage(group, chunk, block); !found.empty())
    co_return co_await repair(group, chunk, block, std::move(found.at(0)));
  const std::string what = "block " + std::to_string(block) + " of chunk " +
                           std::to_string(chunk.value) + " is damaged, and ";
  if (unheard)
    co_return fail(
        Errc::kBusyTryLater,
        what + "a member that may have a good copy did not return it: " + unheard->text());
  ++probe_.unhealed;
  env_.log.error("a block is damaged and no other copy is good",
                 {{"chunk", chunk.value}, {"block", block}});
  onLost_(group->id, chunk, {block, block + 1});
  co_return fail(Errc::kCorrupt, what + "no other copy of it is good");
}

}  // namespace cairn::osd
