#include "osd/service/replicated/replicated_pool.h"

#include <algorithm>

#include "common/logging/log.h"
#include "osd/service/own_blocks.h"

namespace cairn::osd {

namespace {
constexpr uint64_t kReconciledAtOnce = 16;  // chunks
}  // namespace

ReplicatedPool::ReplicatedPool(const PoolParts& parts, Healer& healer)
    : env_(parts.env),
      store_(parts.store),
      disks_(parts.members.disks()),
      chunks_(parts.chunks),
      map_(parts.map),
      groups_(parts.groups),
      gate_(parts.gate),
      membership_(parts.membership),
      equalizer_(parts.equalizer),
      replicator_(parts.replicator),
      throttle_(parts.throttle),
      damage_(parts.damage),
      probe_(parts.probe),
      healer_(healer),
      vote_(env_, store_, chunks_, parts.members, healer, throttle_, probe_),
      chunksAtOnce_(env_.reactor, kReconciledAtOnce) {}

std::vector<ChunkId> ReplicatedPool::removedWith(std::vector<ChunkId> chunks) const {
  return chunks;
}

bool ReplicatedPool::changesReachAll() const {
  return true;
}

bool ReplicatedPool::commits(const Pool& pool, const PlacementGroup& lists) const {
  return lists.inSync() >= pool.minSize;
}

// A copy that returns without recovery replaces the in-sync members instead of joining them.
std::span<const OsdId> ReplicatedPool::mayReturn(const PlacementGroup& lists) const {
  return {};
}

// ---- Peering and recovery ----

Task<Result<void>> ReplicatedPool::reconcile(GroupRef group, Histories histories) {
  const ChunkVersion committed = histories.committed;
  std::vector<Task<Result<void>>> tasks;
  for (auto& [member, there] : histories.others) {
    std::erase_if(there, [&](const Changed& c) { return c.version <= committed; });
    tasks.push_back(reconcileMember(
        group, member,
        replicator_.recent().differences(group->id, committed, histories.here, there)));
  }
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(tasks)));
  co_return Result<void>{};
}

Task<Result<void>> ReplicatedPool::reconcileMember(GroupRef group, OsdId member, Backlog chunks) {
  std::vector<Task<Result<uint64_t>>> tasks;
  tasks.reserve(chunks.size());
  while (!chunks.empty()) {
    auto [chunk, blocks] = chunks.takeFirst();
    tasks.push_back(equalize(group, member, chunk, std::move(blocks)));
  }
  auto results = co_await whenAll(env_.reactor, std::move(tasks));
  for (auto& done : results) {
    if (done) continue;
    const Error why = done.error();
    if (why.code == Errc::kUnavailable || why.code == Errc::kNoSpace)
      CO_TRY(co_await membership_.exclude(group, member));
    co_return fail(why);
  }
  co_return Result<void>{};
}

Task<Result<uint64_t>> ReplicatedPool::equalize(GroupRef group, OsdId member, ChunkId chunk,
                                                BlockSet blocks) {
  co_await chunksAtOnce_.acquire();
  Result<uint64_t> done = fail(Errc::kBadMessage, "its answer is not readable");
  try {
    done = co_await equalizer_.blocks(group, chunk, member, std::move(blocks), nullptr);
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  chunksAtOnce_.release();
  co_return done;
}

Task<Result<bool>> ReplicatedPool::exists(GroupRef group, ChunkId chunk) {
  co_return isWhole(store_, chunk);
}

Task<Result<uint64_t>> ReplicatedPool::bringUp(GroupRef group, ChunkId chunk, Holder member,
                                               BlockSet blocks) {
  // Our store may have lost the chunk, or restored only part of it. Restore it first, so that we do
  // not destroy the member's copy.
  auto here = isWhole(store_, chunk);
  CO_TRY(here);
  if (const PlacementGroup* lists = groups_.lists(group->id); !*here && lists != nullptr) {
    auto found = co_await equalizer_.recall(
        group, chunk, {lists->osds.begin() + 1, lists->osds.end()}, throttle_);
    CO_TRY(found);
    auto left = store_.stat(chunk);
    CO_TRY(left);
    if (!*found && *left)
      co_return fail(Errc::kUnavailable, "the OSD that has the rest of the chunk is not in sync");
  }
  co_return co_await equalizer_.blocks(group, chunk, member.id, std::move(blocks), &throttle_);
}

// ---- Scrub ----

Agreement ReplicatedPool::agreement(const Pool& pool, const PlacementGroup& lists,
                                    const ChunkCopies& copies) const {
  const ChunkCopy& first = copies.begin()->second;
  const auto agree = [&](auto ChunkCopy::* what) {
    return copies.size() == lists.osds.size() && std::ranges::all_of(copies, [&](const auto& c) {
             return c.second.*what == first.*what;
           });
  };
  return {copies.contains(map_.self()), agree(&ChunkCopy::version), agree(&ChunkCopy::blocks)};
}

Task<Result<void>> ReplicatedPool::healAlone(GroupRef group, ChunkId chunk) {
  auto damaged = co_await unreadable(store_, chunks_, chunk, 0, throttle_);
  CO_TRY(damaged);
  auto entry = chunks_.use(chunk);
  for (BlockRange range : *damaged) {
    auto guard = co_await entry->lock.lock(range.from, range.to, true);
    auto healed = co_await healer_.heal(group, chunk, range);
    if (!healed && healed.error().code != Errc::kCorrupt) co_return fail(healed.error());
  }
  co_return Result<void>{};
}

Task<Result<Mended>> ReplicatedPool::mend(GroupRef group, ChunkId chunk) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr)
    co_return fail(Errc::kStaleEpoch, "not the primary any more");
  const std::vector<OsdId> members(lists->osds.begin() + 1, lists->osds.end());
  const uint64_t healedBefore = probe_.healed, unhealedBefore = probe_.unhealed;
  uint64_t sent = 0, spared = 0;
  bool lost = false;
  std::vector<OsdId> equal;
  std::vector<std::pair<OsdId, Error>> notTaken;
  for (OsdId member : members) {
    auto taken = co_await equalizer_.takeNewer(group, chunk, member, throttle_);
    if (!taken) {
      const Error why = taken.error();
      if (why.code != Errc::kCorrupt && why.code != Errc::kNoSpace) co_return fail(why);
      notTaken.emplace_back(member, why);
      continue;
    }
    equal.push_back(member);
    if (*taken == 0) continue;
    env_.log.error("changes of a chunk were lost on this OSD and are copied from another member",
                   {{"chunk", chunk.value}, {"osd", member.value}});
    sent += *taken;
  }
  // Leave a member alone if it has a newer version that we cannot copy: it may be the last copy.
  const bool hasOtherSource = !equal.empty();
  for (const auto& [member, why] : notTaken) {
    if (hasOtherSource) {  // we may have copied the same version from there
      auto newer = co_await equalizer_.isNewer(group, chunk, member);
      CO_TRY(newer);
      if (!*newer) {
        equal.push_back(member);
        continue;
      }
    }
    env_.log.error("a member's copy of a chunk is newer but cannot be copied, and is left alone",
                   {{"chunk", chunk.value}, {"osd", member.value}, {"reason", why.text()}});
    lost |= why.code == Errc::kCorrupt;
    ++spared;
  }
  auto vote = co_await vote_.hold(group, chunk, equal);
  CO_TRY(vote);
  sent += vote->taken * kBlockSize;
  for (OsdId member : vote->differ) {
    auto done = co_await equalizer_.chunk(group, chunk, member, &throttle_);
    if (!done && done.error().code != Errc::kCorrupt) co_return fail(done.error());
    lost |= !done;
    if (done) sent += *done;
  }
  // Without other members there is no vote, which would have found and repaired our damage.
  if (members.empty()) CO_TRY(co_await healAlone(group, chunk));
  std::vector<BlockRange> blocks;
  if (lost || probe_.unhealed != unhealedBefore) {
    auto here = co_await unreadable(store_, chunks_, chunk, 0, throttle_);
    CO_TRY(here);
    blocks = std::move(*here);
  }
  co_return Mended{probe_.healed - healedBefore + sent / kBlockSize, std::move(blocks), spared};
}

}  // namespace cairn::osd
