#include "osd/service/erasure/stripe_resolver.h"

#include <algorithm>

#include "common/logging/log.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/erasure/stripe_writer.h"

namespace cairn::osd {

namespace {

std::vector<Mutation> toTakeBack(const StagedOp& fill, ChunkId chunk) {
  std::vector<Mutation> one(1);
  one[0].kind = Mutation::Kind::kUnfill;
  one[0].chunk = chunk;
  one[0].offset = static_cast<uint32_t>(fill.rows.from * kBlockSize);
  one[0].length = static_cast<uint32_t>((fill.rows.to - fill.rows.from) * kBlockSize);
  return one;
}

std::vector<Mutation> toTell() {
  std::vector<Mutation> one(1);
  one[0].kind = Mutation::Kind::kNone;
  return one;
}

}  // namespace

StripeResolver::Members StripeResolver::inSync(const GroupRef& group) const {
  Members members;
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr) return members;
  for (OsdId id : lists->osds) members.push_back({id, lists->shardOf(id)});
  return members;
}

Task<Result<void>> StripeResolver::send(GroupRef group, Member to, std::vector<Mutation> what,
                                        ChunkVersion number, ChunkVersion committed,
                                        std::optional<OsdId>& failed) {
  for (const Mutation& m : what) {
    if (group->over) co_return fail(Errc::kStaleEpoch, "not the primary any more");
    auto done = co_await replicator_.send(group, to.id, to.shard, m, number, committed);
    if (done) continue;
    failed = to.id;
    co_return done;
  }
  co_return Result<void>{};
}

Task<Result<void>> StripeResolver::look(GroupRef group, const Members& members, ChunkId chunk,
                                        ChunkVersion committed, AllFound& found,
                                        std::optional<OsdId>& failed) {
  co_await atOnce_.acquire();
  struct Permit {
    Semaphore& s;
    ~Permit() { s.release(); }
  } permit{atOnce_};
  std::vector<Unread> unread;
  std::vector<Task<Result<std::vector<StagedOp>>>> asks;
  for (const Member& m : members)
    asks.push_back(m.id == map_.self() ? stagedIn(store_, group->id, m.shard, chunk)
                                       : members_.staged(m.id, group->id, chunk));
  auto answers = co_await whenAll(env_.reactor, std::move(asks));
  for (size_t i = 0; i < members.size(); ++i) {
    if (!answers[i]) {
      failed = members[i].id;
      co_return fail(answers[i].error());
    }
    for (const StagedOp& op : *answers[i]) {
      if (op.unread) unread.push_back({members[i], op.slot});
      if (op.unread || op.number <= committed) continue;
      Found& f = found.try_emplace(op.number, Found{chunk, op, {}}).first->second;
      if (f.op == op) f.has.push_back(members[i]);
    }
  }
  for (const Unread& u : unread) {
    if (!matters(group, chunk, u, unread, members, found)) continue;
    failed = u.member.id;
    co_return fail(u.member.id == map_.self() ? Errc::kCorrupt : Errc::kUnavailable,
                   "osd." + std::to_string(u.member.id.value) +
                       " cannot read whether it has a change of chunk " +
                       std::to_string(chunk.value));
  }
  co_return Result<void>{};
}

// True if an unreadable slot may hold an uncommitted change; most slots do not. Every change
// affects all parity shards, so a parity holder that can read all its slots lists every such
// change.
bool StripeResolver::matters(const GroupRef& group, ChunkId chunk, const Unread& unread,
                             const std::vector<Unread>& all, const Members& members,
                             const AllFound& found) const {
  const Pool* pool = groups_.pool(group->id);
  const ShardSet parity = pool != nullptr ? ShardLayout::of(*pool).parityShards() : 0;
  const bool known = std::ranges::any_of(members, [&](const Member& m) {
    return (parity & ShardSet{1} << m.shard) != 0 &&
           std::ranges::none_of(all, [&](const Unread& u) { return u.member.id == m.id; });
  });
  if (!known) return true;
  return std::ranges::any_of(found, [&](const auto& item) {
    const Found& f = item.second;
    return f.chunk == chunk && !f.op.fill && f.op.slot == unread.slot &&
           (f.op.shards & ShardSet{1} << unread.member.shard) != 0;
  });
}

// True if a later change proves that this one was applied everywhere (rule 2 in staged_op.h).
bool StripeResolver::madeBefore(const Found& change, const AllFound& found) {
  const BlockRange& rows = change.op.rows;
  return std::any_of(found.upper_bound(change.op.number), found.end(), [&](const auto& item) {
    const Found& later = item.second;
    const bool meet = later.chunk == change.chunk || later.chunk == change.op.source ||
                      later.op.source == change.chunk;
    return meet && later.op.rows.from < rows.to && rows.from < later.op.rows.to;
  });
}

Task<Result<void>> StripeResolver::settle(GroupRef group, const Members& members,
                                          const Found& change, std::optional<OsdId>& failed) {
  const StagedOp& op = change.op;
  const bool everywhere = std::ranges::all_of(members, [&](const Member& m) {
    return (op.shards & ShardSet{1} << m.shard) == 0 ||
           std::ranges::count(change.has, m.id, &Member::id) != 0;
  });
  env_.log.debug("resolving an interrupted change", {{"chunk", change.chunk.value},
                                                     {"number", op.number.value},
                                                     {"made", everywhere ? "yes" : "no"}});
  // A fill that all members have is complete. A slot that some lack is ignored.
  if (op.fill == everywhere) co_return Result<void>{};
  std::vector<Task<Result<void>>> sends;
  for (const Member& m : change.has)
    sends.push_back(send(group, m,
                         op.fill ? toTakeBack(op, change.chunk) : toMake(op, change.chunk, {}),
                         op.number, {}, failed));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(sends)));
  co_return Result<void>{};
}

Task<Result<void>> StripeResolver::removal(GroupRef group, const Members& members, ChunkId chunk,
                                           ChunkVersion version, std::optional<OsdId>& failed) {
  Mutation m;
  m.kind = Mutation::Kind::kRemove;
  m.removed = {chunk, staged(chunk)};
  for (const Member& member : members)
    CO_TRY(co_await send(group, member, {m}, version, {}, failed));
  co_return Result<void>{};
}

Task<Result<void>> StripeResolver::resolve(GroupRef group, Known known, const Alone& alone,
                                           std::optional<OsdId>& failed) {
  // Use one member list throughout. The committed number must not go to a member that left
  // meanwhile and missed changes that the others have applied.
  const Members members = inSync(group);
  struct Removal {
    ChunkVersion version;
    size_t members = 0;  // that know of it
  };
  std::map<ChunkId, Removal> removed;
  std::map<ChunkId, ChunkVersion> made;  // each chunk's last change other than a removal
  std::set<ChunkId> chunks;
  for (const Changed& c : known.changed) {
    if (!c.removed) {
      ChunkVersion& last = made[unstaged(c.chunk)];
      last = std::max(last, c.version);
    }
    if (!c.removed && c.version > known.committed) chunks.insert(unstaged(c.chunk));
    if (!c.removed || isStaged(c.chunk)) continue;
    Removal& r = removed[c.chunk];
    r.version = std::max(r.version, c.version);
    ++r.members;
  }
  // Ignore a removal older than the chunk's last write. A member that had to remove a chunk which
  // only it had may not know that the chunk was created later.
  std::erase_if(removed, [&](const auto& r) {
    const auto last = made.find(r.first);
    return last != made.end() && last->second > r.second.version;
  });
  AllFound found;
  std::vector<Task<Result<void>>> tasks;
  for (const auto& [chunk, r] : removed)
    if (r.members < members.size())
      tasks.push_back(removal(group, members, chunk, r.version, failed));
  for (ChunkId c : chunks)
    if (!removed.contains(c))
      tasks.push_back(look(group, members, c, known.committed, found, failed));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(tasks)));
  if (found.empty()) {
    const PlacementGroup* lists = groups_.lists(group->id);
    // An OSD that could return without recovery may have changes that the number would hide.
    if (known.least >= known.last || lists == nullptr || !lists->complete.empty())
      co_return Result<void>{};
  } else {
    CO_TRY(co_await alone());
  }
  tasks.clear();
  for (const auto& [number, change] : found)
    // A removal of the source has waited for all clones from it.
    if (!madeBefore(change, found) && !removed.contains(change.op.source))
      tasks.push_back(settle(group, members, change, failed));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(tasks)));
  // Commit the changes, so that they are not resolved again with other members and newer changes,
  // and so that every member can remove their slots.
  tasks.clear();
  for (const Member& m : members) tasks.push_back(send(group, m, toTell(), {}, known.last, failed));
  CO_TRY(co_await whenAllSucceed(env_.reactor, std::move(tasks)));
  co_return Result<void>{};
}

}  // namespace cairn::osd
