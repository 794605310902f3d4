#include "osd/service/damage_list.h"

#include <algorithm>
#include <sstream>

#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/own_blocks.h"

namespace cairn::osd {

namespace {

constexpr Duration kDamageLookEvery = 1s;
// Minimum time between two checks of a chunk, which may be rewritten piece by piece.
constexpr Duration kRest = 5s;
constexpr Duration kRecordEvery = 1s;
constexpr std::string_view kNote = "damage";
// Suspects kept in the store's note. Any others are found again by reads or scrubs.
constexpr size_t kMaxKept = 4096;

}  // namespace

DamageList::DamageList(Env& env, Store& store, ChunkTable& chunks, const MapState& map,
                       const GroupTable& groups, MemberCalls& members, Throttle& throttle)
    : env_(env),
      store_(store),
      chunks_(chunks),
      map_(map),
      groups_(groups),
      members_(members),
      throttle_(throttle),
      work_(env.reactor) {
  auto note = store_.note(kNote);
  if (!note) return;
  std::istringstream in(*note);
  for (uint64_t pool, pg, chunk; in >> pool >> pg >> chunk;)
    suspects_[ChunkId(chunk)] = {
        {PoolId(static_cast<uint32_t>(pool)), PgIndex(static_cast<uint32_t>(pg))}, true, true, {}};
}

std::vector<ChunkId> DamageList::suspects(GroupId group, ChunkId after, size_t limit) const {
  std::vector<ChunkId> out;
  for (auto at = suspects_.upper_bound(after); at != suspects_.end() && out.size() < limit; ++at)
    if (at->second.group == group) out.push_back(at->first);
  return out;
}

bool DamageList::hasAsked(const GroupRef& group, MapEpoch epoch) const {
  auto asked = asked_.find(group->id);
  return asked != asked_.end() && asked->second.group.lock() == group &&
         asked->second.epoch == epoch;
}

bool DamageList::isIntact(const GroupRef& group) const {
  return hasAsked(group, groups_.lists(group->id)->epoch) && suspects(group->id, {}, 1).empty();
}

std::set<GroupId> DamageList::damagedGroups(size_t limit) const {
  auto isMember = [&](GroupId id) {
    const PlacementGroup* lists = groups_.lists(id);
    return lists != nullptr && (std::ranges::count(lists->osds, map_.self()) != 0 ||
                                std::ranges::count(lists->complete, map_.self()) != 0);
  };
  std::set<GroupId> out;
  for (const auto& [chunk, s] : suspects_) {
    if (out.size() == limit) break;
    if (groups_.find(s.group) || (s.kept && (!map_.map() || isMember(s.group))))
      out.insert(s.group);
  }
  return out;
}

void DamageList::suspect(GroupId group, ChunkId chunk, BlockRange blocks) {
  if (isStaged(chunk)) return;
  if (auto known = lost_.find(chunk); known != lost_.end())
    for (const BlockRange& r : known->second.blocks)
      if (r.from <= blocks.from && blocks.to <= r.to) return;
  // On a replica, delay the check: the primary is about to rewrite the blocks.
  const TimePoint at = groups_.find(group) ? TimePoint{} : env_.reactor.now() + kRest;
  suspects_.try_emplace(chunk, Suspect{group, false, true, at}).first->second.due = true;
  work_.set();
}

void DamageList::repairLater(GroupId group, ChunkId chunk) {
  suspects_.try_emplace(chunk, Suspect{group}).first->second.due = true;
  keep(chunk);
}

void DamageList::changed(ChunkId chunk) {
  if (suspects_.empty()) return;
  if (auto at = suspects_.find(chunk); at != suspects_.end()) at->second.due = true;
}

void DamageList::checkAgain(GroupId group) {
  for (auto& [chunk, s] : suspects_) s.due |= s.group == group;
}

void DamageList::askAgain(GroupId group) {
  if (groups_.find(group)) reported_.insert(group);
}

bool DamageList::looked(GroupId group, ChunkId chunk, std::vector<BlockRange> lost) {
  if (lost.empty()) {
    forget(chunk);
    return false;
  }
  if (lost.size() > kMaxRanges) {
    lost[kMaxRanges - 1].to = lost.back().to;
    lost.resize(kMaxRanges);
  }
  suspects_.try_emplace(chunk, Suspect{group, false, false, {}});
  keep(chunk);
  return lost_.insert_or_assign(chunk, Lost{group, std::move(lost)}).second;
}

void DamageList::keep(ChunkId chunk) {
  unrecorded_ |= !std::exchange(suspects_.at(chunk).kept, true);
}

void DamageList::forget(ChunkId chunk) {
  lost_.erase(chunk);
  auto at = suspects_.find(chunk);
  if (at == suspects_.end()) return;
  unrecorded_ |= at->second.kept;
  suspects_.erase(at);
}

std::string DamageList::toKeep() const {
  std::string text;
  size_t n = 0;
  for (const auto& [chunk, s] : suspects_)
    if (s.kept && ++n <= kMaxKept)
      text += std::to_string(s.group.pool.value) + " " + std::to_string(s.group.pg.value) + " " +
              std::to_string(chunk.value) + "\n";
  return text;
}

// Rate-limited: a failing disk may have lost thousands of chunks, and its syncs are slow. A failed
// save is not retried, because it stops the store.
Task<void> DamageList::record() {
  if (!unrecorded_ || env_.reactor.now() < recordAt_) co_return;
  recordAt_ = env_.reactor.now() + kRecordEvery;
  unrecorded_ = false;
  if (auto kept = co_await store_.keepNote(std::string(kNote), toKeep()); !kept)
    env_.log.warning("damage could not be recorded", {{"reason", kept.error().text()}});
}

Task<Result<void>> DamageList::askMembers(GroupRef group) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) co_return Result<void>{};
  const std::vector<OsdId> others(lists->osds.begin() + 1, lists->osds.end());
  for (OsdId member : others) {
    auto theirs = co_await members_.suspects(member, group->id);
    CO_TRY(theirs);
    for (ChunkId chunk : *theirs) suspects_.try_emplace(chunk, Suspect{group->id, false, true, {}});
  }
  co_return Result<void>{};
}

Task<Result<void>> DamageList::lookAt(ChunkId chunk, GroupId id, const Look& look) {
  if (GroupRef group = groups_.find(id)) {
    if (!group->committable) co_return fail(Errc::kUnavailable, "the group is not ready");
    co_return co_await look(std::move(group), chunk);
  }
  if (!map_.map()) co_return fail(Errc::kUnavailable, "no map yet");
  const PlacementGroup* lists = groups_.lists(id);
  if (lists == nullptr) {
    forget(chunk);  // its pool is gone
    co_return Result<void>{};
  }
  const uint8_t shard = lists->shardOf(map_.self());
  auto givenUp = isGivenUp(store_, *lists, inStore(id, shard));
  CO_TRY(givenUp);
  if (*givenUp) {
    forget(chunk);  // Recovery removes the chunk, and does not call changed()
    co_return Result<void>{};
  }
  auto blocks = co_await unreadable(store_, chunks_, chunk, shard, throttle_);
  CO_TRY(blocks);
  if (groups_.find(id)) co_return fail(Errc::kUnavailable, "this OSD is now the group's primary");
  if (blocks->empty())
    forget(chunk);
  else if (suspects_.contains(chunk))
    keep(chunk);
  co_return Result<void>{};
}

Task<void> DamageList::run(Look look) {
  MapEpoch seen;
  while (!stopped_) {
    work_.reset();
    // Only a group's primary reports its losses. A new primary checks the chunks again.
    std::erase_if(lost_, [&](const auto& l) { return !groups_.find(l.second.group); });
    // A suspect can become obsolete without a change of the chunk. For example, this OSD was the
    // primary and its own shard is intact, or it dropped the group and has joined again.
    if (const MapEpoch before = std::exchange(seen, map_.epoch()); before != seen)
      for (auto& [chunk, s] : suspects_) {
        const PlacementGroup* lists = groups_.lists(s.group);
        s.due |= !groups_.find(s.group) && (lists == nullptr || lists->epoch > before);
      }
    const auto led = groups_.all();  // a copy: the table may change while we wait
    std::erase_if(asked_, [&](const auto& a) {
      return !led.contains(a.first) || reported_.contains(a.first);
    });
    reported_.clear();
    for (const auto& [id, group] : led) {
      if (stopped_) break;
      const PlacementGroup* lists = groups_.lists(id);
      if (!group->committable || lists == nullptr) continue;
      // A member that became in-sync may have valid copies of lost blocks. The epoch also
      // shows a member that has left and returned since the last round.
      const MapEpoch epoch = lists->epoch;
      if (hasAsked(group, epoch)) continue;
      checkAgain(id);
      Result<void> done = fail(Errc::kBadMessage, "a member's answer is not readable");
      try {
        done = co_await askMembers(group);
      } catch (const kj::Exception&) {  // `done` already holds the error
      }
      if (done) asked_[id] = {group, epoch};
    }
    std::vector<std::pair<ChunkId, GroupId>> due;
    for (auto& [chunk, s] : suspects_)
      if (s.due && s.notBefore <= env_.reactor.now()) due.emplace_back(chunk, s.group);
    for (auto [chunk, group] : due) {
      if (stopped_) break;
      auto at = suspects_.find(chunk);
      if (at == suspects_.end()) continue;
      at->second.due = false;  // a change during the check sets it again
      at->second.notBefore = env_.reactor.now() + kRest;
      Result<void> done = fail(Errc::kBadMessage, "a member's answer is not readable");
      try {
        done = co_await lookAt(chunk, group, look);
      } catch (const kj::Exception&) {  // `done` already holds the error
      }
      if (at = suspects_.find(chunk); !done && at != suspects_.end()) at->second.due = true;
      co_await record();
    }
    co_await record();
    co_await work_.waitFor(kDamageLookEvery);
  }
  // The store is closed next, which writes the note.
  if (unrecorded_) (void)store_.putNote(kNote, toKeep());
}

void DamageList::stop() {
  stopped_ = true;
  work_.set();
}

}  // namespace cairn::osd
