#include "osd/service/healer.h"

#include <algorithm>
#include <cstring>

#include "common/logging/log.h"

namespace cairn::osd {

Task<Result<ReadData>> readByBlock(Env& env, const BlockReader& read, BlockRange range) {
  const uint32_t count = range.to - range.from;
  ReadData out{{}, false, env.buffers.zeroed(count * kBlockSize), {}};
  out.crcs.assign(count, crc32cZeroBlock());
  for (uint32_t i = 0; i < count; ++i) {
    auto block = co_await read(static_cast<uint32_t>((range.from + i) * kBlockSize));
    CO_TRY(block);
    out.version = std::max(out.version, block->version);
    if (block->hole) continue;
    std::memcpy(out.data.data() + i * kBlockSize, block->data.data(), kBlockSize);
    out.crcs[i] = block->crcs.front();
  }
  co_return out;
}

Task<Result<uint64_t>> Healer::heal(GroupRef group, ChunkId chunk, BlockRange range) {
  uint64_t healed = 0;
  Result<void> outcome;
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto own = co_await store_.read(chunk, static_cast<uint32_t>(block * kBlockSize),
                                    static_cast<uint32_t>(kBlockSize));
    if (own) continue;
    if (own.error().code != Errc::kCorrupt) co_return fail(own.error());
    auto good = co_await goodCopy(group, chunk, block);
    Result<void> done;
    if (good)
      done = co_await repair(group, chunk, block, std::move(*good));
    else
      done = fail(good.error());
    if (done)
      ++healed;
    else if (outcome || outcome.error().code == Errc::kCorrupt)
      outcome = std::move(done);  // kCorrupt must not hide a block that may still be repaired
  }
  CO_TRY(outcome);
  co_return healed;
}

Task<Result<ReadData>> Healer::read(GroupRef group, ChunkId chunk, BlockRange range) {
  auto healed = co_await heal(group, chunk, range);
  if (healed) {
    auto own = co_await store_.read(chunk, static_cast<uint32_t>(range.from * kBlockSize),
                                    static_cast<uint32_t>((range.to - range.from) * kBlockSize));
    // A failing disk may have damaged the repaired block again.
    if (own || own.error().code != Errc::kCorrupt) co_return own;
  } else if (healed.error().code != Errc::kNoSpace) {
    co_return fail(healed.error());
  }
  const BlockReader anyCopy = [&](uint32_t at) { return readBlock(group, chunk, at); };
  co_return co_await readByBlock(env_, anyCopy, range);
}

// A member that has lost part of the chunk returns zeros with valid checksums.
bool Healer::matchesOwnChecksums(ChunkId chunk, BlockRange range, const ReadData& copy) {
  for (uint32_t block = range.from; block < range.to; ++block) {
    const auto own = store_.checksum(chunk, block);
    const uint32_t theirs = copy.hole ? crc32cZeroBlock() : copy.crcs[block - range.from];
    if (!own || own->value_or(crc32cZeroBlock()) != theirs) return false;
  }
  return true;
}

Task<std::optional<ReadData>> Healer::readElsewhere(GroupRef group, ChunkId chunk,
                                                    BlockRange range) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return std::nullopt;
  const std::vector<OsdId> others(lists->osds.begin() + 1, lists->osds.end());
  for (OsdId other : others) {
    auto copy = co_await members_.fetch(
        other, group->id, chunk, static_cast<uint32_t>(range.from * kBlockSize),
        static_cast<uint32_t>((range.to - range.from) * kBlockSize));
    if (copy && matchesOwnChecksums(chunk, range, *copy)) co_return std::move(*copy);
  }
  co_return std::nullopt;
}

Task<Result<ReadData>> Healer::readBlock(const GroupRef& group, ChunkId chunk, uint32_t offset) {
  auto own = co_await store_.read(chunk, offset, kBlockSize);
  if (own || own.error().code != Errc::kCorrupt) co_return own;
  co_return co_await goodCopy(group, chunk, static_cast<uint32_t>(offset / kBlockSize));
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

Task<Result<ReadData>> Healer::goodCopy(const GroupRef& group, ChunkId chunk, uint32_t block) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr)
    co_return fail(Errc::kStaleEpoch, "not the primary any more");
  const std::vector<OsdId> others(lists->osds.begin() + 1, lists->osds.end());
  std::optional<Error> unheard;
  // A last resort: this OSD's checksum may belong to a write that no other member received.
  std::optional<ReadData> differing;
  for (OsdId other : others) {
    auto good = co_await fetch(group, chunk, block, other);
    if (good) {
      if (matchesOwnChecksums(chunk, {block, block + 1}, *good)) co_return good;
      // The members of an active group have the same writes, so this member has lost the block.
      if (good->hole && group->active) continue;
      if (!differing) differing = std::move(*good);
      continue;
    }
    const Errc code = good.error().code;
    if (code != Errc::kCorrupt && code != Errc::kIo) unheard = std::move(good).error();
  }
  if (differing) co_return std::move(*differing);
  if (ShardRows found = co_await salvager_.salvage(group, chunk, block); !found.empty())
    co_return std::move(found.at(0));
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
