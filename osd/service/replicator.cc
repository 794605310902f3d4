#include "osd/service/replicator.h"

#include <algorithm>

#include "common/crc/crc32c.h"
#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/erasure/staged_op.h"
#include "osd/service/pool_kind.h"

namespace cairn::osd {

namespace {

// True for a failure that certainly changed nothing. kUnavailable does not guarantee that.
bool changedNothing(const Error& e) {
  return e.code == Errc::kNoSpace || e.code == Errc::kStale || e.code == Errc::kInvalid ||
         e.code == Errc::kBusyTryLater;
}

// The mutations that roll `m` back if a member is full. They restore the holes that `m` filled or
// reserved, and spare all blocks that already had a place. Empty if `m` overwrites such blocks.
Result<std::vector<Mutation>> holesOf(Store& store, const Mutation& m) {
  std::vector<Mutation> holes;
  if (!m.takesRoom()) return holes;
  auto gaps = store.withoutPlace(m.chunk, m.offset, m.length);
  TRY(gaps);
  const bool intoHole = gaps->size() == 1 && gaps->front().second == m.length;
  if (m.kind != Mutation::Kind::kAllocate && !intoHole) return holes;
  for (auto [offset, length] : *gaps) {
    Mutation hole;
    hole.kind = Mutation::Kind::kZero;
    hole.chunk = m.chunk;
    hole.offset = offset;
    hole.length = length;
    holes.push_back(std::move(hole));
  }
  return holes;
}

// True for the write with which Equalizer::touch() creates an empty chunk on a member.
bool createsEmptyChunk(const Mutation& m, const Stamp& stamp) {
  return !stamp.committed && m.offset == 0 && m.length == kBlockSize && isZeroBlock(m.data.data());
}

// Adds a missed mutation to a member's backlog.
void addTo(Backlog& behind, const Mutation& m) {
  if (m.kind != Mutation::Kind::kRemove) {
    BlockSet blocks;
    blocks.add(blocksOf(m.offset, m.length));
    behind.insert(m.chunk, blocks);
  }
  for (ChunkId chunk : m.removed)
    if (!isStaged(chunk)) behind.insert(chunk);  // this covers its staged chunk
}

}  // namespace

Replicator::Replicator(Env& env, Store& store, MapState& map, GroupTable& groups, MapSource& source,
                       MemberCalls& members, Membership& membership, Equalizer& equalizer,
                       std::function<void(const Error&)> onStoreError)
    : env_(env),
      store_(store),
      map_(map),
      groups_(groups),
      source_(source),
      members_(members),
      membership_(membership),
      equalizer_(equalizer),
      onStoreError_(std::move(onStoreError)),
      appliedOne_(env.reactor) {}

Task<void> Replicator::applied(GroupId group) {
  const uint64_t before = nextTicket_;
  auto pending = [&] {
    auto running = applying_.find(group);
    return running != applying_.end() && *running->second.begin() < before;
  };
  while (pending()) co_await appliedOne_.wait();
}

// The store needs one contiguous buffer. (Parts for other members are sent without copying.)
Buffer Replicator::joined(const std::vector<Buffer>& parts) const {
  if (parts.size() == 1) return parts.front();
  size_t size = 0;
  for (const Buffer& part : parts) size += part.size();
  Buffer all = env_.buffers.get(size);
  uint8_t* at = all.data();
  for (const Buffer& part : parts) at = std::copy_n(part.data(), part.size(), at);
  return all;
}

// Refuses a clone from an empty slot, which would punch holes into the chunk.
std::optional<Error> Replicator::slotGone(const Mutation& m) {
  if (!isStaged(m.source)) return std::nullopt;
  auto hole = store_.isHole(m.source, m.sourceOffset, m.length);
  if (!hole) return hole.error();
  if (!*hole) return std::nullopt;
  return Error(Errc::kStale, "the staged data for a change of chunk " +
                                 std::to_string(m.chunk.value) + " is missing");
}

Task<Result<void>> Replicator::apply(Mutation m, Stamp stamp, uint8_t shard) {
  const uint64_t ticket = nextTicket_++;
  const GroupId group = stamp.group;
  applying_[group].insert(ticket);
  if (groups_.kind(group).changesReachAll())
    recent_.note(m, stamp, [&]() -> Result<ChunkVersion> {
      auto state = store_.groupState(group);
      TRY(state);
      return state->last;
    });
  stamp.group = inStore(stamp.group, shard);
  m.chunk = inStore(m.chunk, shard);
  m.source = inStore(m.source, shard);
  for (ChunkId& id : m.removed) id = inStore(id, shard);
  const Compression method = map_.compression(group.pool);
  Result<void> done;
  switch (m.kind) {
    case Mutation::Kind::kWrite:
      if (isStaged(m.chunk)) {
        done = co_await writeSlot(store_, std::move(m), stamp, method);
      } else {
        const bool empty = createsEmptyChunk(m, stamp);
        done = co_await store_.write(m.chunk, m.offset, std::move(m.data), std::move(m.crcs), stamp,
                                     Store::Charge::kByBlock, {method});
        // A hole reads the same. A full member must not leave the group for a chunk without data.
        if (empty && !done && done.error().code == Errc::kNoSpace)
          done = co_await zeroFirstBlock(env_, store_, m.chunk, stamp);
      }
      break;
    case Mutation::Kind::kZero:
      done = co_await store_.zero(m.chunk, m.offset, m.length, stamp);
      break;
    case Mutation::Kind::kAllocate:
      done = co_await store_.allocate(m.chunk, m.offset, m.length, stamp);
      break;
    case Mutation::Kind::kClone:
      if (auto gone = slotGone(m)) {
        done = fail(*gone);
        break;
      }
      done = co_await store_.clone(m.source, m.sourceOffset, m.chunk, m.offset, m.length, stamp);
      // The primary has the source. If we lack it, it holds no data.
      if (!done && done.error().code == Errc::kNotFound)
        done = co_await store_.zero(m.chunk, m.offset, m.length, stamp);
      break;
    case Mutation::Kind::kRemove:
      done = co_await store_.remove(std::move(m.removed), stamp);
      break;
    case Mutation::Kind::kFill:
      done = co_await store_.fill(m.chunk, m.offset, joined(m.parts), std::move(m.crcs), stamp,
                                  {method});
      break;
    case Mutation::Kind::kUnfill:
      done = co_await store_.unfill(m.chunk, m.offset, m.length, stamp);
      break;
    case Mutation::Kind::kNone:
      done = co_await store_.noteCommitted(stamp.group, stamp.committed);
      break;
    case Mutation::Kind::kLose:
      done = co_await store_.write(m.chunk, m.offset, env_.buffers.zeroed(m.length),
                                   std::vector(m.length / kBlockSize, lostBlockCrc()), stamp);
      break;
  }
  auto running = applying_.find(group);
  running->second.erase(ticket);
  if (running->second.empty()) applying_.erase(running);
  appliedOne_.fire();
  if (!done && (done.error().code == Errc::kIo || done.error().code == Errc::kCorrupt)) {
    onStoreError_(done.error());
    // Report this OSD as unavailable, because the request may succeed on another one.
    done = fail(Errc::kUnavailable, "osd." + std::to_string(map_.self().value) +
                                        ": its store failed: " + done.error().message);
  }
  co_return done;
}

// The other in-sync members, according to the current map.
std::vector<OsdId> Replicator::inSync(const GroupRef& group) const {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) return {};
  return {lists->osds.begin() + 1, lists->osds.end()};
}

uint8_t Replicator::ownShard(const GroupRef& group) const {
  const PlacementGroup* lists = groups_.lists(group->id);
  return lists == nullptr ? 0 : lists->shardOf(map_.self());
}

// True if fewer members are in sync than the pool's current minSize.
bool Replicator::tooFew(const GroupRef& group, const Mutation& mutation) const {
  if (mutation.kind == Mutation::Kind::kRemove) return false;
  const Pool* pool = map_.map()->pool(group->id.pool);
  return pool == nullptr || inSync(group).size() + 1 < pool->minSize;
}

Task<Result<void>> Replicator::send(GroupRef group, OsdId member, uint8_t shard,
                                    const Mutation& mutation, ChunkVersion number,
                                    ChunkVersion committed) {
  if (number && committed) noteStripes(group, mutation, {group->id, number, committed});
  if (member == map_.self())
    co_return co_await members_.disks().own().run(
        mutation.crcs.size() * kBlockSize, apply(mutation, {group->id, number, committed}, shard));
  co_return co_await toMember(group, {member, shard}, &mutation, number, committed);
}

void Replicator::activated(const Group& group) {
  if (!groups_.kind(group.id).changesReachAll())
    recent_.forget(group.id, ChunkVersion{group.first().value - 1});
}

// Only the primary knows which rows a change concerns on shards that are not its own.
void Replicator::noteStripes(const GroupRef& group, const Mutation& mutation, const Stamp& stamp) {
  if (groups_.kind(group->id).changesReachAll()) return;
  recent_.note(mutation, stamp, [] { return Result<ChunkVersion>(); });
}

Task<Result<void>> Replicator::toMember(GroupRef group, Holder member, const Mutation* mutation,
                                        ChunkVersion number, ChunkVersion committed) {
  while (true) {
    const MapEpoch asked = map_.epoch();
    auto done = co_await members_.replicate(member, group->id, mutation, number, committed);
    if (done || done.error().code != Errc::kStaleEpoch) co_return done;
    if (map_.epoch() == asked) (void)co_await source_.refresh(MapEpoch{asked.value + 1});
    const PlacementGroup* lists = groups_.lists(group->id);
    const bool still = !group->over && lists != nullptr &&
                       lists->shardOf(member.id) == member.shard &&
                       std::ranges::count(lists->osds, member.id) +
                               std::ranges::count(lists->joining, member.id) !=
                           0;
    if (!still || map_.epoch() == asked) co_return done;
  }
}

Task<Result<ChunkVersion>> Replicator::mutate(Placement at, GroupRef group, Mutation mutation) {
  const size_t least = at.map->pool(group->id.pool)->minSize;
  if (at.group->osds.size() < least && mutation.kind != Mutation::Kind::kRemove)
    co_return fail(Errc::kUnavailable, "group " + std::to_string(group->id.pool.value) + "." +
                                           std::to_string(group->id.pg.value) + " has " +
                                           std::to_string(at.group->osds.size()) +
                                           " copies up to date; the pool needs at least " +
                                           std::to_string(least) + " to accept changes");
  const Counted counted(group->mutations);
  auto holes = holesOf(store_, mutation);
  CO_TRY(holes);
  auto before = holes->empty() ? overwrittenBy(group, mutation) : Overwritten{};
  CO_TRY(before);
  // Nothing suspends between here and the send, so mutations go out in number order.
  const uint64_t numbers = mutation.numbers();
  const ChunkVersion number = group->take(numbers);
  const Stamp stamp{group->id, number, group->told()};
  noteStripes(group, mutation, stamp);
  std::vector<Outcome> outcomes;
  for (OsdId id : at.group->osds)
    if (id != map_.self()) outcomes.push_back({id, {}});
  const size_t others = outcomes.size();
  for (const auto& [id, joiner] : group->joiners) {
    // An announced joiner that failed a change counts as in sync until it is excluded.
    if (!joiner->following && !joiner->announced) continue;
    // Only a member with the complete source can clone it. Any other joiner gets a backlog entry
    // when this mutation ends, and must not count as up to date before then.
    if (mutation.kind != Mutation::Kind::kClone || joiner->announced)
      outcomes.push_back({id, {}});
    else
      joiner->followsFrom = std::max(joiner->followsFrom, ChunkVersion{number.value + numbers});
  }
  std::vector<Task<Result<void>>> sends;
  sends.reserve(outcomes.size() + 1);
  for (const Outcome& o : outcomes)
    sends.push_back(toMember(group, {o.member, at.group->shardOf(o.member)}, &mutation, number,
                             group->lacksCommitted(o.member) ? ChunkVersion{} : stamp.committed));
  sends.push_back(members_.disks().own().run(mutation.crcs.size() * kBlockSize,
                                             apply(mutation, stamp, ownShard(group))));
  auto results = co_await whenAll(env_.reactor, std::move(sends));
  Result<void> ours = std::move(results.back());
  for (size_t i = 0; i < outcomes.size(); ++i) outcomes[i].result = std::move(results[i]);
  std::vector<Outcome> joining(outcomes.begin() + static_cast<ptrdiff_t>(others), outcomes.end());
  outcomes.resize(others);

  auto unknown = [&](const Error& why) {
    groups_.restart(group);
    return fail(why.code == Errc::kStaleEpoch ? Errc::kStaleEpoch : Errc::kUnavailable, why.text());
  };
  // The results count only if the primaryship has lasted.
  if (group->over) co_return unknown(Error(Errc::kStaleEpoch, "not the primary any more"));

  // An overwrite that has been undone here counts as one that has failed here.
  if (ours && !before->crcs.empty() && std::ranges::any_of(outcomes, &Outcome::foundNoRoom)) {
    auto undone = co_await undoOverwrite(group, mutation, *before, number, outcomes);
    if (!undone) co_return unknown(undone.error());
    if (*undone) ours = std::ranges::find_if(outcomes, &Outcome::foundNoRoom)->result;
  }

  // A reservation succeeds on all members or on none. Even if the range holds some data, a member
  // is not excluded for lacking space for the rest.
  const bool reserves = mutation.kind == Mutation::Kind::kAllocate;
  const Error* full = nullptr;
  if (reserves && !ours && ours.error().code == Errc::kNoSpace) full = &ours.error();
  if (!ours && full == nullptr) {
    if (!changedNothing(ours.error())) co_return unknown(ours.error());
    if (auto done = co_await agree(group, mutation, ours.error(), outcomes); !done)
      co_return unknown(done.error());
    // The joiners may have applied the mutation that failed here.
    for (Outcome& o : joining) o.result = fail(ours.error());
    if (auto done = co_await settleJoiners(group, mutation, joining); !done)
      co_return unknown(done.error());
    if (tooFew(group, mutation)) co_return unknown(ours.error());
    group->settle(number, numbers);
    co_return fail(ours.error());
  }

  for (const Outcome& o : outcomes)
    if (o.foundNoRoom() && (reserves || !holes->empty())) full = &o.result.error();
  if (full != nullptr) {
    // A fragmented chunk has thousands of holes. One sync for each would outlast the request.
    constexpr size_t kAtOnce = 256;
    for (size_t next = 0; next < holes->size();) {
      std::vector<Task<Result<void>>> batch;
      while (next < holes->size() && batch.size() < kAtOnce)
        batch.push_back(takeBack(group, (*holes)[next++], joining));
      auto results = co_await whenAll(env_.reactor, std::move(batch));
      for (const auto& done : results)
        if (!done) co_return unknown(done.error());
    }
    if (tooFew(group, mutation)) co_return unknown(*full);
    group->settle(number, numbers);
    co_return fail(Errc::kNoSpace, full->message);
  }
  for (const Outcome& o : outcomes) {
    if (o.result) continue;
    env_.log.warning("a member lacks a change and is removed from the group",
                     {{"osd", o.member.value},
                      {"group", group->id.pg.value},
                      {"reason", o.result.error().text()}});
    if (auto out = co_await membership_.exclude(group, o.member); !out)
      co_return unknown(out.error());
  }
  if (auto done = co_await settleJoiners(group, mutation, joining); !done)
    co_return unknown(done.error());
  // All remaining members have the mutation, but they are too few: it may be lost with them.
  if (tooFew(group, mutation))
    co_return unknown(Error(Errc::kUnavailable, "too few copies are left to continue; try again"));
  group->settle(number, numbers);
  co_return number;
}

// The mutation failed here without any effect, so undo it on the other members.
Task<Result<void>> Replicator::agree(const GroupRef& group, const Mutation& mutation,
                                     const Error& ours, const std::vector<Outcome>& others) {
  for (const Outcome& o : others) {
    if (!o.result && changedNothing(o.result.error())) continue;
    Result<void> equal;
    if (mutation.kind == Mutation::Kind::kRemove) {
      equal = fail(ours);
    } else if (mutation.kind != Mutation::Kind::kAllocate) {
      auto sent = co_await equalizer_.range(group, mutation.chunk, o.member,
                                            blocksOf(mutation.offset, mutation.length));
      if (!sent) equal = fail(sent.error());
    }
    if (!equal) CO_TRY(co_await membership_.exclude(group, o.member));
  }
  co_return Result<void>{};
}

// Has no checksums if `m` writes into reserved space. Such a write has been promised its room, and
// proceeds without a member that is full.
Result<Replicator::Overwritten> Replicator::overwrittenBy(const GroupRef& group,
                                                          const Mutation& m) {
  Overwritten old;
  if (m.kind != Mutation::Kind::kWrite) return old;
  const BlockRange range = blocksOf(m.offset, m.length);
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto crc = store_.checksum(m.chunk, block);
    TRY(crc);
    if (!*crc) return Overwritten{};
    old.crcs.push_back(**crc);
  }
  auto info = store_.stat(m.chunk);
  TRY(info);
  if (*info && (*info)->version <= group->committed()) old.version = (*info)->version;
  return old;
}

// Reads the data that `write` has replaced here from a member that has refused `write`. Returns
// nullopt if no such member has it: a member that has lost data must not spread that loss.
Task<std::optional<Buffer>> Replicator::fetchOverwritten(const GroupRef& group,
                                                         const Mutation& write,
                                                         const Overwritten& before,
                                                         const std::vector<Outcome>& others) {
  for (const Outcome& o : others) {
    if (!o.foundNoRoom()) continue;
    auto old =
        co_await members_.fetch(o.member, group->id, write.chunk, write.offset, write.length);
    if (!old || old->version < before.version || !group->counts(o.member)) continue;
    if (old->hole) {
      old->data = env_.buffers.zeroed(write.length);
      old->crcs.assign(before.crcs.size(), crc32cZeroBlock());
    }
    if (old->crcs == before.crcs) co_return std::move(old->data);
  }
  co_return std::nullopt;
}

// A member had no room for `write`, and so still has the old data. Copies that data back to us and
// to the members that took the write; agree() then checks them. Returns false, with nothing
// changed, if no full member can supply that data, or if we have no room for it.
Task<Result<bool>> Replicator::undoOverwrite(const GroupRef& group, const Mutation& write,
                                             const Overwritten& before, ChunkVersion number,
                                             const std::vector<Outcome>& others) {
  auto old = co_await fetchOverwritten(group, write, before, others);
  if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
  if (!old) co_return false;
  Mutation undo = write;
  undo.data = std::move(*old);
  undo.crcs = before.crcs;
  auto undone = co_await apply(undo, {group->id, number, group->told()}, 0);
  if (!undone && undone.error().code == Errc::kNoSpace) co_return false;
  CO_TRY(undone);

  // With its older version, a full member would seem to have lost a write. This mutation changes no
  // readable byte, and needs no room. The member may hold a block of zeros as a hole.
  Mutation touch;
  touch.kind = isZeroBlock(undo.data.data()) ? Mutation::Kind::kZero : Mutation::Kind::kAllocate;
  touch.chunk = write.chunk;
  touch.offset = write.offset;
  touch.length = kBlockSize;
  std::vector<OsdId> members;
  std::vector<Task<Result<void>>> sends;
  for (const Outcome& o : others) {
    if (!o.result && !o.foundNoRoom()) continue;
    members.push_back(o.member);
    sends.push_back(toMember(group, o.member, o.result ? &undo : &touch, number, {}));
  }
  auto results = co_await whenAll(env_.reactor, std::move(sends));
  for (size_t i = 0; i < members.size(); ++i)
    if (!results[i]) CO_TRY(co_await membership_.exclude(group, members[i]));
  co_return true;
}

// Restores a hole after a member had no space to fill it. Zeroing needs no space.
Task<Result<void>> Replicator::takeBack(const GroupRef& group, const Mutation& hole,
                                        std::vector<Outcome> joining) {
  const ChunkVersion number = group->take(1);
  const Stamp stamp{group->id, number, group->told()};
  const std::vector<OsdId> members = inSync(group);
  std::vector<Task<Result<void>>> sends;
  for (OsdId id : members) sends.push_back(toMember(group, id, &hole, number, stamp.committed));
  sends.push_back(apply(hole, stamp, ownShard(group)));
  auto results = co_await whenAll(env_.reactor, std::move(sends));
  CO_TRY(results.back());
  for (size_t i = 0; i < members.size(); ++i)
    if (!results[i]) CO_TRY(co_await membership_.exclude(group, members[i]));
  for (Outcome& o : joining) o.result = fail(Errc::kNoSpace);  // it was not sent the hole
  CO_TRY(co_await settleJoiners(group, hole, joining));
  group->settle(number, 1);
  co_return Result<void>{};
}

// Adds the mutation to the backlog of each joiner that did not apply it.
Task<Result<void>> Replicator::settleJoiners(const GroupRef& group, const Mutation& mutation,
                                             const std::vector<Outcome>& sent) {
  auto took = [&](OsdId id) {
    return std::ranges::any_of(sent, [&](const Outcome& o) { return o.member == id && o.result; });
  };
  std::vector<OsdId> counted;  // the MDS may count these as in sync
  for (const auto& [id, joiner] : group->joiners) {
    if (!joiner->tracked || took(id)) continue;
    addTo(joiner->behind, mutation);
    if (mutation.source) joiner->cloned.insert(mutation.source);
    if (joiner->announced) counted.push_back(id);
  }
  for (const Outcome& o : sent) {
    if (o.result) continue;
    auto joiner = group->joiners.find(o.member);
    if (joiner == group->joiners.end())
      counted.push_back(o.member);  // it is in sync by now
    else
      joiner->second->following = false;
  }
  for (OsdId id : counted) CO_TRY(co_await membership_.exclude(group, id));
  co_return Result<void>{};
}

}  // namespace cairn::osd
