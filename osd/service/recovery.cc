#include "osd/service/recovery.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/peering.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

namespace {
constexpr size_t kJoinersAtOnce = 8;  // for each value of MapState::spare
constexpr size_t kChunksPerJoiner = 4;
constexpr Duration kPause = 200ms;  // after a failure
constexpr Duration kProbe = 1s;
constexpr Duration kTidyEvery = 2s;
constexpr Duration kRemovalsEvery = 30s;  // for a joiner that waits for room
constexpr Duration kCompareEvery = 5s;    // likewise
constexpr Duration kLeftFor = 10s;
constexpr Duration kStagedFor = 4s;
constexpr size_t kStagedAtOnce = 1024;
constexpr size_t kLookedUpAtOnce = 64;
}  // namespace

Recovery::Recovery(Env& env, Store& store, ChunkTable& chunks, MapState& map, GroupTable& groups,
                   MemberCalls& members, Peers& peers, Membership& membership,
                   Replicator& replicator, Sharer& sharer, Salvager& salvager,
                   const StagedSlots& slots, SlotSweeper& sweeper,
                   std::function<void(const Error&)> onStoreError)
    : env_(env),
      store_(store),
      chunks_(chunks),
      map_(map),
      groups_(groups),
      members_(members),
      peers_(peers),
      membership_(membership),
      replicator_(replicator),
      sharer_(sharer),
      salvager_(salvager),
      slots_(slots),
      sweeper_(sweeper),
      onStoreError_(std::move(onStoreError)),
      work_(env.reactor),
      stop_(env.reactor),
      scope_(env.reactor) {}

// The most endangered groups come first. Among equals, the joiner that failed last comes last.
std::vector<Recovery::Case> Recovery::waiting() {
  std::vector<Case> cases;
  if (!map_.leased()) return cases;
  for (const auto& [id, group] : groups_.all()) {
    if (!group->active) continue;
    for (const auto& [osd, joiner] : group->joiners)
      if (!joiner->announced && !joiner->over && !running_.contains(joiner))
        cases.push_back({group, joiner, map_.spare(id.pool, id.pg)});
  }
  std::ranges::sort(cases, {}, [](const Case& c) {
    return std::tuple(c.spare, c.joiner->failedAt, c.group->id);
  });
  return cases;
}

// Each level of danger has its own concurrency limit, so an urgent recovery never queues behind a
// long move or behind joiners that keep failing. The throttle prioritizes the running ones.
void Recovery::begin() {
  std::map<size_t, size_t> running;  // by MapState::spare
  for (const auto& [joiner, group] : running_) ++running[map_.spare(group.pool, group.pg)];
  for (Case& c : waiting()) {
    if (running[c.spare] >= kJoinersAtOnce) continue;
    ++running[c.spare];
    running_.emplace(c.joiner, c.group->id);
    scope_.spawn(bringUp(std::move(c.group), std::move(c.joiner)));
  }
}

Task<void> Recovery::run() {
  while (!stopped_) {
    work_.reset();
    begin();
    // In a separate task, because removing a large group takes a while.
    if (!tidying_ && env_.reactor.now() - tidied_ >= kTidyEvery) scope_.spawn(tidyOnce());
    co_await work_.waitFor(kPause);
  }
  co_await scope_.join();
}

void Recovery::stop() {
  stopped_ = true;
  work_.set();
  stop_.set();
}

Task<void> Recovery::bringUp(GroupRef group, JoinerRef joiner) {
  Result<void> done = fail(Errc::kBadMessage, "its answer is not readable");
  try {
    done = co_await attempt(group, joiner);
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  if (!done && !joiner->over && !stopped_) {
    env_.log.debug("recovery has to wait", {{"osd", joiner->id.value},
                                            {"pool", group->id.pool.value},
                                            {"group", group->id.pg.value},
                                            {"reason", done.error().text()}});
    joiner->failedAt = env_.reactor.now();
    const bool waited = std::exchange(joiner->waitsForRoom, done.error().code == Errc::kNoSpace);
    if (joiner->waitsForRoom && !waited)
      joiner->nextComparison = env_.reactor.now() + kCompareEvery;
    (void)co_await stop_.waitFor(kPause);
  }
  running_.erase(joiner);
  work_.set();
}

Task<Result<void>> Recovery::attempt(const GroupRef& group, const JoinerRef& joiner) {
  if (peers_.isSuspect(joiner->id) && !co_await peers_.probe(joiner->id, kProbe))
    co_return fail(Errc::kUnavailable, "it does not answer");
  co_await probeMembers(group->id);
  if (!joiner->tracked)
    CO_TRY(co_await list(group, joiner));
  else if (!joiner->following)
    group->follow(*joiner);
  if (joiner->waitsForRoom) CO_TRY(co_await askForRoom(group, joiner));
  std::vector<Task<Result<void>>> workers;
  for (size_t i = 0; i < kChunksPerJoiner; ++i) workers.push_back(work(group, joiner));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(workers)));
  co_return co_await finish(group, joiner);
}

// A rebuild leaves out suspect members (MemberCalls::sources), so no other call may clear them.
Task<void> Recovery::probeMembers(GroupId group) {
  const PlacementGroup* lists = groups_.lists(group);
  if (lists == nullptr || groups_.kind(group).changesReachAll()) co_return;
  const std::vector<OsdId> members = lists->osds;
  for (OsdId id : members)
    if (peers_.isSuspect(id)) (void)co_await peers_.probe(id, kProbe);
}

Task<Result<void>> Recovery::finish(const GroupRef& group, const JoinerRef& joiner) {
  Mutation none;
  none.kind = Mutation::Kind::kNone;
  ChunkVersion told;
  while (!joiner->over && !stopped_ && joiner->following && joiner->behind.empty()) {
    if (!group->lacksNothing(*joiner)) {
      co_await group->changed.event().waitFor(kPause);  // for mutations older than follow()
    } else if (!groups_.kind(group->id).mayReturn(*groups_.lists(group->id)).empty()) {
      // The committed number cannot be sent while these OSDs could return without recovery. That
      // ends when the joiner is in sync, but the joiner needs the number before then.
      CO_TRY(co_await membership_.excludeComplete(group));
    } else if (const ChunkVersion committed = group->told();
               committed && told.value + 1 < joiner->followsFrom.value) {
      // A future primary must know that the changes the joiner missed are settled (staged_op.h).
      CO_TRY(co_await replicator_.send(group, joiner->id, joiner->shard, none, {}, committed));
      told = committed;
      joiner->fills = 0;
    } else {
      membership_.announce(group, *joiner);
      env_.log.debug("a member is in sync", {{"osd", joiner->id.value},
                                             {"pool", group->id.pool.value},
                                             {"group", group->id.pg.value}});
      break;
    }
  }
  co_return Result<void>{};
}

// All entries after `from` in the member's history.
Task<Result<std::vector<Changed>>> Recovery::changesOf(GroupRef group, OsdId member, Changed from) {
  std::vector<Changed> all;
  while (true) {
    auto page = co_await members_.changes(member, group->id, from);
    CO_TRY(page);
    all.insert(all.end(), page->changes.begin(), page->changes.end());
    if (!page->more) co_return all;
    from = page->changes.back();
  }
}

Task<Result<void>> Recovery::list(const GroupRef& group, const JoinerRef& joiner) {
  auto theirs = co_await members_.changes(joiner->id, group->id,
                                          {ChunkVersion{UINT64_MAX}, ChunkId{UINT64_MAX}, false});
  CO_TRY(theirs);
  if (joiner->over || group->over) co_return fail(Errc::kStaleEpoch, "it left the group");
  PoolKind& kind = groups_.kind(group->id);
  const GroupId stored = inStore(group->id, groups_.lists(group->id)->shardOf(map_.self()));
  auto ours = store_.groupState(stored);
  CO_TRY(ours);
  const ChunkVersion known = theirs->state.committed;
  group->follow(*joiner);
  // Discard a partial backlog on failure, because it would be taken as complete.
  struct Listing {
    Joiner& joiner;
    bool done = false;
    explicit Listing(Joiner& j) : joiner(j) {}
    Listing(const Listing&) = delete;
    Listing& operator=(const Listing&) = delete;
    ~Listing() {
      if (done) return;
      joiner.tracked = joiner.following = false;
      joiner.behind.clear();
    }
  } listing(*joiner);
  joiner->listed = false;
  // The joiner may still have chunks whose removal has been trimmed.
  const ChunkVersion trimmed = std::max(ours->trimmed, group->trimmed);
  Changed from{known, ChunkId{UINT64_MAX}, false};
  if (known < trimmed) from = {};
  auto has = co_await changesOf(group, joiner->id, from);
  CO_TRY(has);
  co_await replicator_.applied(group->id);
  auto here = changesHere(store_, stored, known);
  CO_TRY(here);
  if (joiner->over || group->over) co_return fail(Errc::kStaleEpoch, "it left the group");
  CO_TRY(co_await forgotten(group, *joiner, known, *has));
  if (!kind.changesReachAll()) {
    // A stripe change may have affected only other in-sync members.
    for (OsdId id : members_.sources(group->id, joiner->id)) {
      if (id == map_.self()) continue;
      auto there = co_await changesOf(group, id, {known, ChunkId{UINT64_MAX}, false});
      CO_TRY(there);
      here->insert(here->end(), there->begin(), there->end());
    }
    for (auto* changes : {&*here, &*has})
      for (Changed& c : *changes) c.chunk = unstaged(c.chunk);
  }
  joiner->behind.insert(replicator_.recent().differences(group->id, known, *here, *has));
  listing.done = joiner->listed = true;
  co_return Result<void>{};
}

// Takes the entries up to `known` out of `has`; they were listed only because removals have been
// trimmed. Adds their chunks to the backlog if they do not exist in the group.
Task<Result<void>> Recovery::forgotten(const GroupRef& group, Joiner& joiner, ChunkVersion known,
                                       std::vector<Changed>& has) {
  const auto old = std::ranges::partition(has, [&](const Changed& c) { return c.version > known; });
  const std::vector<Changed> perhaps(old.begin(), old.end());
  has.erase(old.begin(), old.end());
  PoolKind& kind = groups_.kind(group->id);
  for (size_t next = 0; next < perhaps.size();) {
    std::vector<ChunkId> some;
    for (; next < perhaps.size() && some.size() < kLookedUpAtOnce; ++next)
      if (!perhaps[next].removed) some.push_back(unstaged(perhaps[next].chunk));
    std::vector<Task<Result<bool>>> questions;
    for (ChunkId chunk : some) questions.push_back(kind.exists(group, chunk));
    const auto exists = co_await whenAll(env_.reactor, std::move(questions));
    co_await yield(env_.reactor);
    if (joiner.over || group->over) co_return fail(Errc::kStaleEpoch, "it left the group");
    for (size_t i = 0; i < some.size(); ++i) {
      CO_TRY(exists[i]);
      if (!*exists[i]) joiner.behind.insert(some[i]);
    }
  }
  co_return Result<void>{};
}

Task<Result<void>> Recovery::work(GroupRef group, JoinerRef joiner) {
  while (!stopped_ && !joiner->over && joiner->following && !joiner->behind.empty()) {
    auto [chunk, blocks] = joiner->behind.takeFirst();
    CO_TRY(co_await bring(group, joiner, chunk, std::move(blocks)));
  }
  co_return Result<void>{};
}

// Recovers an entry that was taken from the backlog. Puts the entry back on failure.
Task<Result<void>> Recovery::bring(const GroupRef& group, const JoinerRef& joiner, ChunkId chunk,
                                   BlockSet blocks) {
  PoolKind& kind = groups_.kind(group->id);
  const auto working = joiner->working.insert(chunk);
  Result<uint64_t> done = fail(Errc::kBadMessage, "its answer is not readable");
  try {
    done = co_await sharer_.bring(group, *joiner, chunk, blocks, [&](BlockSet rest) {
      return kind.bringUp(group, chunk, {joiner->id, joiner->shard}, std::move(rest));
    });
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  joiner->working.erase(working);
  if (!done) {
    joiner->behind.insert(chunk, blocks);
    co_return fail(done.error());
  }
  co_return Result<void>{};
}

RecoveryProgress Recovery::progress() {
  RecoveryProgress p;
  const Space space = store_.space();
  const uint64_t groups = std::max<size_t>(groups_.all().size(), 1);
  uint64_t whole = 0;
  for (const auto& [id, group] : groups_.all())
    for (const auto& [osd, joiner] : group->joiners) {
      const uint64_t unlisted = joiner->tracked ? joiner->working.size() : space.chunks / groups;
      p.chunksLeft += joiner->behind.size() + unlisted;
      p.bytesLeft += joiner->behind.blocks() * kBlockSize;
      whole += joiner->behind.wholeChunks() + unlisted;
    }
  p.bytesLeft += whole * (space.chunks == 0 ? 0 : space.usedBytes / space.chunks);
  return p;
}

// ---- Room on the joiner ----

Task<Result<void>> Recovery::askForRoom(const GroupRef& group, const JoinerRef& joiner) {
  if (env_.reactor.now() >= joiner->nextRemovals) {
    const auto passed = co_await passRemovals(group, joiner);
    joiner->nextRemovals = env_.reactor.now() + kRemovalsEvery;
    CO_TRY(passed);
  }
  // Ask with an empty mutation, so that no data is read in vain.
  Mutation none;
  none.kind = Mutation::Kind::kNone;
  CO_TRY(co_await replicator_.send(group, joiner->id, joiner->shard, none, {}, {}));
  // A full joiner refuses the empty mutation only in a move. Otherwise it fails only after a costly
  // comparison of chunks, so pause between those.
  if (env_.reactor.now() < joiner->nextComparison)
    co_return fail(Errc::kNoSpace, "it was full a moment ago");
  joiner->waitsForRoom = false;
  co_return Result<void>{};
}

// Recovers only the chunks that were removed. That takes no room, and may free enough of it.
Task<Result<void>> Recovery::passRemovals(const GroupRef& group, const JoinerRef& joiner) {
  const auto moves = [&] { return map_.spare(group->id.pool, group->id.pg) == MapState::kWhole; };
  const bool beganAsMove = moves();
  for (ChunkId chunk : joiner->behind.ids()) {
    co_await yield(env_.reactor);
    if (stopped_ || joiner->over || group->over) break;
    // A group that has lost a member needs the joiner at once, and may take its last room.
    if (beganAsMove && !moves()) break;
    const auto exists = co_await groups_.kind(group->id).exists(group, chunk);
    CO_TRY(exists);
    if (*exists || joiner->over || group->over) continue;
    if (auto blocks = joiner->behind.take(chunk))
      CO_TRY(co_await bring(group, joiner, chunk, std::move(*blocks)));
  }
  co_return Result<void>{};
}

Result<void> Recovery::checkRoom(GroupId group, const Mutation& mutation) const {
  if (!mutation.takesRoom() && mutation.kind != Mutation::Kind::kNone) return {};
  const Space space = store_.space();
  if (!space.nearlyFull || !isMovingHere(group)) return {};
  // A former member only catches up. That may also free space, by the removals that it has missed.
  auto state = store_.groupState(inStore(group, groups_.lists(group)->shardOf(map_.self())));
  if (!state || state->committed) return {};
  OsdEntry self;
  self.bytesTotal = space.totalBytes;
  self.bytesReserved = space.reservedBytes;
  self.bytesUsed = space.usedBytes;
  // Only a finished move frees space on the old holder. If a nearly full OSD took no group, or
  // parts of many, two such OSDs could never exchange groups.
  if (hasRoomForMoves(self) && isFirstMove(group)) return {};
  return fail(Errc::kNoSpace,
              "osd." + std::to_string(map_.self().value) + " keeps its remaining room for clients");
}

bool Recovery::isMovingHere(GroupId group) const {
  const PlacementGroup* lists = groups_.lists(group);
  return lists != nullptr && std::ranges::count(lists->joining, map_.self()) != 0 &&
         map_.spare(group.pool, group.pg) == MapState::kWhole;
}

// A group whose primary is down cannot move, and must not hold up the others.
bool Recovery::isFirstMove(GroupId group) const {
  for (const auto& [id, pool] : map_.map()->pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      const GroupId other{id, PgIndex{i}};
      if (!isMovingHere(other) || pool.pgs[i].osds.empty()) continue;
      const OsdEntry* primary = map_.map()->osd(pool.pgs[i].osds.front());
      if (primary != nullptr && primary->up) return other == group;
    }
  return false;
}

// ---- Cleanup ----

Task<void> Recovery::tidyOnce() {
  tidying_ = true;
  tidied_ = env_.reactor.now();
  co_await tidy();
  tidying_ = false;
}

Task<void> Recovery::tidy() {
  if (!map_.leased()) co_return;
  co_await tidyStaged();
  auto known = store_.groups();
  if (!known) co_return;
  std::set<OsdId> silent;
  for (GroupId id : *known) {
    if (stopped_) co_return;
    const PlacementGroup* lists = groups_.lists(onWire(id));
    if (lists == nullptr) {
      // Keep the data of a pool that was never removed: the map may not know it yet, or the MDS may
      // have lost metadata.
      if (id.pool < map_.map()->poolsEnd) co_await dropIfLeft(id);
      continue;
    }
    auto givenUp = isGivenUp(store_, *lists, id);
    if (!givenUp) co_return;
    if (*givenUp) {
      // The group is unusable on this OSD until the old data is gone.
      if (auto done = co_await drop(id); !done) onStoreError_(done.error());
      continue;
    }
    const bool full = hasFullRedundancy(*lists, id);
    if (!full) {
      left_.erase(id);
      settled_.erase(id);
    }
    if (hasLeft(*lists, id)) {
      co_await offerOrDrop(id, silent);
      continue;
    }
    declined_.erase(id);
    if (full && left_.erase(id) == 0 && !forgetRemovals(id)) co_return;
  }
}

std::set<GroupId> Recovery::kept() const {
  std::set<GroupId> out;
  for (GroupId id : store_.groups().value_or(std::vector<GroupId>())) {
    if (out.size() == ScrubProgress::kMaxDamaged) break;
    const PlacementGroup* lists = groups_.lists(onWire(id));
    if (lists != nullptr && hasLeft(*lists, id) && !declined_.contains(id)) out.insert(onWire(id));
  }
  return out;
}

bool Recovery::hasLeft(const PlacementGroup& lists, GroupId stored) const {
  const bool member = std::ranges::count(lists.osds, map_.self()) != 0 ||
                      std::ranges::count(lists.joining, map_.self()) != 0;
  return !member || lists.shardOf(map_.self()) != shardOf(stored);
}

bool Recovery::hasFullRedundancy(const PlacementGroup& lists, GroupId stored) const {
  return lists.inSync() >= groups_.pool(stored)->width() && lists.joining.empty();
}

// `silent` collects the primaries that did not answer, so that each delays a round only once.
Task<void> Recovery::offerOrDrop(GroupId stored, std::set<OsdId>& silent) {
  const PlacementGroup before = *groups_.lists(onWire(stored));
  if (before.osds.empty()) co_return;
  const OsdId primary = before.osds.front();
  const OsdEntry* entry = map_.map()->osd(primary);
  if (entry == nullptr || !entry->up || silent.contains(primary)) co_return;
  const auto needed = co_await salvager_.offer(onWire(stored), shardOf(stored));
  if (!needed) {
    silent.insert(primary);
    env_.log.debug("old data is kept until the group's primary answers",
                   {{"osd", primary.value}, {"reason", needed.error().text()}});
  }
  declined_.erase(stored);
  const PlacementGroup* lists = groups_.lists(onWire(stored));
  if (stopped_ || needed.value_or(true) || lists == nullptr || lists->epoch != before.epoch)
    co_return;
  declined_.insert(stored);
  if (hasFullRedundancy(*lists, stored)) co_await dropIfLeft(stored);
}

// Trims up to the number that was committed kLeftFor ago. Every member has received that number, or
// the map would not show full redundancy. So a mere restart never forces a full listing.
Result<void> Recovery::forgetRemovals(GroupId id) {
  auto state = store_.groupState(id);
  if (!state || state->trimmed >= state->committed) return {};
  const auto [it, fresh] =
      settled_.try_emplace(id, std::pair(state->committed, env_.reactor.now()));
  const auto [committed, since] = it->second;
  if (fresh || env_.reactor.now() - since < kLeftFor) return {};
  settled_.erase(it);
  return store_.trimRemovals(id, committed);
}

// Waits longer than any lease, so that the primary has seen us leave and will see us return.
Task<void> Recovery::dropIfLeft(GroupId stored) {
  const TimePoint since = left_.try_emplace(stored, env_.reactor.now()).first->second;
  if (env_.reactor.now() - since >= kLeftFor) (void)co_await drop(stored);
}

// Requires: all copies of the group are elsewhere, its pool is gone, or its data was declared lost.
Task<Result<void>> Recovery::drop(GroupId stored) {
  const GroupId group = onWire(stored);
  env_.log.info(
      "removing the local data of a group that this OSD has left",
      {{"pool", group.pool.value}, {"group", group.pg.value}, {"shard", shardOf(stored)}});
  dropping_.insert(stored);
  co_await replicator_.applied(group);
  co_await salvager_.drain();
  auto done = co_await store_.dropGroup(stored);
  dropping_.erase(stored);
  declined_.erase(stored);
  left_.erase(stored);
  if (!done)
    env_.log.warning("a group could not be removed",
                     {{"group", group.pg.value}, {"reason", done.error().text()}});
  co_return done;
}

// Removes staged chunks that a failed primary left behind, which no other OSD keeps track of.
Task<void> Recovery::tidyStaged() {
  std::map<ChunkId, std::pair<ChunkVersion, TimePoint>> seen;
  std::map<GroupId, std::vector<ChunkId>> ours;
  std::vector<ListedChunk> others;
  for (ChunkId after = staged(ChunkId{});;) {
    auto page = store_.list(after, kStagedAtOnce);
    if (!page) co_return;
    for (const ListedChunk& c : *page) {
      const auto now = std::pair(c.info.version, env_.reactor.now());
      auto before = staged_.find(c.id);
      const bool same = before != staged_.end() && before->second.first == c.info.version;
      const auto& known = seen[c.id] = same ? before->second : now;
      auto state = store_.groupState(c.info.group);
      if (!state) co_return;
      if (c.info.version > state->committed || now.second - known.second < kStagedFor) continue;
      const GroupRef group = groups_.find(onWire(c.info.group));
      const PlacementGroup* lists = groups_.lists(onWire(c.info.group));
      // drop() removes all data of shards other than ours.
      if (lists == nullptr || lists->shardOf(map_.self()) != shardOf(c.info.group)) continue;
      const ChunkId chunk = unstaged(onWire(c.id));
      if (!group)
        others.push_back(c);
      else if (group->active && !slots_.knows(group, chunk))
        ours[group->id].push_back(chunk);
    }
    if (page->size() < kStagedAtOnce) break;
    after = page->back().id;
  }
  staged_ = std::move(seen);
  for (auto& [id, chunks] : ours)
    if (const GroupRef group = groups_.find(id); group && group->active) {
      std::ranges::sort(chunks);
      (void)co_await sweeper_.sweep(group, std::move(chunks));
    }
  for (const ListedChunk& c : others) co_await dropStaged(c.id, c.info.group);
}

Task<void> Recovery::dropStaged(ChunkId stored, GroupId group) {
  auto entry = chunks_.use(onWire(stored));
  auto guard = co_await entry->lock.lock(0, kBlocksPerChunk, true);
  auto info = store_.stat(stored);
  auto state = store_.groupState(group);
  if (!info || !*info || !state || (*info)->version > state->committed) co_return;
  if (stopped_ || groups_.find(onWire(group))) co_return;
  Mutation gone;
  gone.kind = Mutation::Kind::kRemove;
  gone.removed = {onWire(stored)};
  (void)co_await replicator_.apply(std::move(gone), {onWire(group), {}, {}}, shardOf(group));
}

}  // namespace cairn::osd
