#include "osd/service/salvager.h"

#include <algorithm>

#include "common/crc/crc32c.h"
#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {

// One row of a chunk, as the in-sync members and the sources have it.
struct Row {
  ShardRows intact;                                  // on in-sync members
  std::map<uint8_t, uint32_t> checksums;             // of the damaged blocks, by shard
  std::vector<std::pair<uint8_t, ReadData>> offers;  // the sources' blocks, with their shards
};

// Adds the blocks of `guess` that have the right checksum to `found`.
void keepVerified(const Row& row, const ShardRows& guess, ShardRows& found) {
  for (const auto& [shard, checksum] : row.checksums)
    if (auto at = guess.find(shard); at != guess.end())
      if ((at->second.hole ? crc32cZeroBlock() : at->second.crcs.front()) == checksum)
        found.insert(*at);
}

// Adds offers to the intact shards, from `first` on, until there are enough to decode.
ShardRows filled(const Row& row, size_t first, size_t enough) {
  ShardRows rows = row.intact;
  for (size_t i = 0; i < row.offers.size() && rows.size() < enough; ++i)
    rows.insert(row.offers[(first + i) % row.offers.size()]);
  return rows;
}

}  // namespace

Task<ShardRows> Salvager::salvage(GroupRef group, ChunkId chunk, uint32_t block) {
  ShardRows found;
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return found;
  std::vector<Holder> holders;
  for (OsdId id : lists->osds) holders.emplace_back(id, lists->shardOf(id));
  const size_t inSync = holders.size();
  for (OsdId id : lists->joining) holders.emplace_back(id, lists->shardOf(id));
  std::erase_if(group->formerMembers, [this](const auto& former) {
    const OsdEntry* osd = map_.map()->osd(former.first);
    return osd == nullptr || !osd->up;
  });
  for (auto [id, shard] : group->formerMembers) holders.emplace_back(id, shard);
  if (holders.size() == inSync) co_return found;

  std::vector<Task<Result<HeldBlock>>> asks;
  for (Holder holder : holders) asks.push_back(ask(group->id, chunk, holder, block));
  auto answers = co_await whenAll(env_.reactor, std::move(asks));
  Row row;
  for (size_t i = 0; i < holders.size(); ++i) {
    const uint8_t shard = holders[i].shard;
    if (!answers[i]) {
      // Its next offer starts another check. Until then it does not delay other blocks.
      group->formerMembers.erase({holders[i].id, shard});
    } else if (i >= inSync) {
      if (answers[i]->data) row.offers.emplace_back(shard, std::move(*answers[i]->data));
    } else if (!group->counts(holders[i].id)) {
      continue;  // it has left meanwhile, and its checksum may be stale
    } else if (answers[i]->data) {
      row.intact.emplace(shard, std::move(*answers[i]->data));
    } else if (answers[i]->checksum != lostBlockCrc()) {
      row.checksums.emplace(shard, answers[i]->checksum);
    }
  }

  for (const auto& offer : row.offers) keepVerified(row, {offer}, found);
  const Pool* pool = shards_.pool(group->id);
  if (pool == nullptr) co_return found;
  // Any offer may be stale, so try several selections.
  const ShardLayout layout = ShardLayout::of(*pool);
  for (size_t first = 0; first < row.offers.size(); ++first) {
    ShardRows guess = filled(row, first, layout.data);
    ShardSet missing = 0;
    for (const auto& [shard, checksum] : row.checksums)
      if (!guess.contains(shard)) missing |= bit(shard);
    if (missing != 0 && guess.size() >= layout.data && shards_.decode(layout, missing, 1, guess))
      keepVerified(row, guess, found);
  }
  co_return found;
}

Task<Result<HeldBlock>> Salvager::ask(GroupId group, ChunkId chunk, Holder holder, uint32_t block) {
  if (holder.id == map_.self()) co_return co_await readHere(group, chunk, holder.shard, block);
  Result<HeldBlock> held = fail(Errc::kBadMessage, "its answer is not readable");
  try {
    held = co_await members_.salvage(holder, group, chunk, block);
    if (!held && held.error().code == Errc::kNotSupported) {  // a member of the first release
      auto data = co_await members_.fetch(holder.id, group, chunk,
                                          static_cast<uint32_t>(block * kBlockSize), kBlockSize);
      if (data) held = HeldBlock{std::move(*data), 0};
    }
  } catch (const kj::Exception&) {  // `held` already holds the error
  }
  co_return held;
}

bool Salvager::offered(GroupId id, MapEpoch epoch, Holder from) {
  const GroupRef group = groups_.find(id);
  if (!group || !map_.check({id.pool, id.pg, epoch}, Need::kPrimary)) return true;
  if (damage_.isIntact(group)) {
    group->formerMembers.clear();
    return false;
  }
  if (group->formerMembers.emplace(from.id, from.shard).second) damage_.checkAgain(id);
  return true;
}

Task<Result<bool>> Salvager::offer(GroupId group, uint8_t shard) {
  const PlacementGroup* lists = groups_.lists(group);
  if (lists == nullptr || lists->osds.empty()) co_return true;
  const OsdId primary = lists->osds.front();
  if (primary == map_.self()) co_return offered(group, lists->epoch, {primary, shard});
  Result<bool> needed = fail(Errc::kBadMessage, "its answer is not readable");
  try {
    needed = co_await members_.offer(primary, group, shard);
  } catch (const kj::Exception&) {  // `needed` already holds the error
  }
  // A primary of the first release cannot use the data.
  if (!needed && needed.error().code == Errc::kNotSupported) co_return false;
  co_return needed;
}

Task<Result<HeldBlock>> Salvager::serve(GroupId group, ChunkId chunk, uint8_t shard,
                                        uint32_t block) {
  auto entry = chunks_.use(chunk);
  auto guard = co_await entry->lock.lock(block, block + 1, false);
  co_return co_await readHere(group, chunk, shard, block);
}

Task<Result<HeldBlock>> Salvager::readHere(GroupId group, ChunkId chunk, uint8_t shard,
                                           uint32_t block) {
  auto alone = co_await reading_.lock();
  if (dropping_(inStore(group, shard)))
    co_return fail(Errc::kStale, "the group's old data on this OSD is being removed");
  const ChunkId stored = inStore(chunk, shard);
  auto data = co_await store_.read(stored, static_cast<uint32_t>(block * kBlockSize), kBlockSize);
  if (data) co_return HeldBlock{std::move(*data), 0};
  if (data.error().code != Errc::kCorrupt) co_return fail(data.error());
  auto checksum = store_.checksum(stored, block);
  CO_TRY(checksum);
  co_return HeldBlock{std::nullopt, checksum->value_or(lostBlockCrc())};
}

Task<void> Salvager::drain() {
  (void)co_await reading_.lock();
}

}  // namespace cairn::osd
