#include "osd/service/request_gate.h"

#include <algorithm>

#include "common/cluster/key_terms.h"
#include "common/crc/crc32c.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/request_checks.h"

namespace cairn::osd {

namespace {

constexpr Duration kActivation = 1s;

// The switch has no default, so a new request does not compile until it has a role.
KeyRole roleNeeded(schema::OsdRequest::Reader request) {
  using Kind = schema::OsdRequest::Which;
  switch (request.which()) {
    case Kind::READ:
    case Kind::READ_COPY:
    case Kind::EXTENTS:
    case Kind::STAT:
    case Kind::PING:
    case Kind::AWAITED:
    case Kind::INCARNATION:
      return KeyRole::READ_ONLY;
    case Kind::WRITE:
    case Kind::ZERO:
    case Kind::ALLOCATE:
    case Kind::CLONE:
      return KeyRole::MOUNT;
    case Kind::LIST:
    case Kind::DIGEST:
    case Kind::DAMAGED:
    case Kind::SCRUB:
    case Kind::SEALS:
    case Kind::RECENT_READS:
    case Kind::POINT:
      return KeyRole::ADMIN;
    case Kind::REMOVE:
    case Kind::REPLICATE:
    case Kind::CHANGES:
    case Kind::FETCH:
    case Kind::STAGED:
    case Kind::PLACES:
    case Kind::OFFER:
    case Kind::SALVAGE:
      break;
  }
  return KeyRole::CLUSTER;
}

// A request that is not listed here is refused. Requires: the key is valid.
bool hasPermits(const ClientKey& key, schema::OsdRequest::Reader r) {
  const auto access = [&](uint64_t permit, uint64_t chunk) {
    return key.accessBy(permit, PoolId{r.getPool()}, ChunkId{chunk});
  };
  using enum DataAccess;
  using Kind = schema::OsdRequest::Which;
  switch (r.which()) {
    case Kind::READ:
      return access(r.getPermit(), r.getRead().getChunk()) >= kRead;
    case Kind::READ_COPY:
      return access(r.getPermit(), r.getReadCopy().getChunk()) >= kRead;
    case Kind::EXTENTS:
      return access(r.getPermit(), r.getExtents().getChunk()) >= kRead;
    case Kind::STAT:
      return access(r.getPermit(), r.getStat().getChunk()) >= kRead;
    case Kind::WRITE:
      return access(r.getPermit(), r.getWrite().getChunk()) == kWrite;
    case Kind::ZERO:
      return access(r.getPermit(), r.getZero().getChunk()) == kWrite;
    case Kind::ALLOCATE:
      return access(r.getPermit(), r.getAllocate().getChunk()) == kWrite;
    case Kind::CLONE:
      return access(r.getPermit(), r.getClone().getTarget()) == kWrite &&
             access(r.getClone().getSourcePermit(), r.getClone().getSource()) >= kRead;
    default:
      return r.isPing();
  }
}

}  // namespace

Task<Result<void>> RequestGate::admitKey(const RpcPeer& peer, schema::OsdRequest::Reader request) {
  const Credential key = peer.identity().key;
  CO_TRY(key.checkRole(roleNeeded(request)));
  const auto listed = [&] { return map_.map() && map_.map()->keys.all.contains(key.id); };
  const bool screened = listed();  // by Service::screen()
  if (!screened) (void)co_await source_.refresh(MapEpoch{map_.epoch().value + 1});
  if (!listed())
    co_return fail(Errc::kUnavailable, "osd." + std::to_string(map_.self().value) +
                                           ": its map does not list this client key; try again");
  const ClientKeys& keys = map_.map()->keys;
  CO_TRY(keys.checkValid(key.id));
  if (ScreenMemo none; !screened) CO_TRY(checkKeyAddress(keys.all.at(key.id), peer, none));
  if (key.confined() && !hasPermits(keys.all.at(key.id), request))
    co_return fail(
        Errc::kAccess,
        "this key is confined to a directory or a user, and the request has no valid permit");
  co_return {};
}

OutMessage RequestGate::reply(const Target& target) const {
  OutMessage m;
  auto body = m.body<schema::OsdReply>();
  body.setNearlyFull(store_.space().nearlyFull);
  auto group = map_.map() ? map_.map()->group(target.pool, target.pg) : fail(Errc::kNotFound);
  if (!group) return m;
  body.setPgEpoch((*group)->epoch.value);
  // Only the primary includes its peers' state, so that a peer never gets the flag second-hand.
  const auto& members = (*group)->osds;
  if (!members.empty() && members.front() == map_.self() &&
      std::ranges::any_of(members, [this](OsdId id) { return peers_.isNearlyFull(id); }))
    body.setNearlyFull(true);
  return m;
}

Result<void> RequestGate::checkFence(const Context& ctx) {
  if (!map_.map() || !map_.map()->fenced(ctx.session)) return {};
  ++probe_.refusedFenced;
  return fail(Errc::kSessionExpired, "osd." + std::to_string(map_.self().value) + ": session " +
                                         std::to_string(ctx.session.value) +
                                         " expired and is fenced in map epoch " +
                                         std::to_string(map_.epoch().value));
}

Result<Served> RequestGate::recheck(const Context& ctx, Need need, std::optional<ChunkId> chunk) {
  if (closed_) return fail(Errc::kUnavailable, "the OSD is stopping; try again");
  if (env_.reactor.now() >= ctx.deadline)
    return fail(Errc::kTimeout, "the request's deadline passed while it was waiting");
  TRY(checkFence(ctx));
  auto at = map_.check(ctx.target, need);
  if (!at && at.error().code == Errc::kStaleEpoch) ++probe_.refusedStale;
  TRY(at);
  if (chunk) TRY(MapState::checkChunk(*at, ctx.target, unstaged(*chunk)));
  const GroupId id{ctx.target.pool, ctx.target.pg};
  const GroupId stored = inStore(id, at->group->shardOf(map_.self()));
  auto givenUp = isGivenUp(store_, *at->group, stored);
  TRY(givenUp);
  if (*givenUp || dropping_(stored))
    return fail(Errc::kBusyTryLater,
                "the group's old data on this OSD is being removed; try again");
  Served served{std::move(*at), need == Need::kPrimary ? groups_.find(id) : nullptr};
  if (need == Need::kPrimary && (!served.group || !served.group->committable))
    return fail(Errc::kUnavailable, "osd." + std::to_string(map_.self().value) + ": group " +
                                        std::to_string(id.pool.value) + "." +
                                        std::to_string(id.pg.value) +
                                        " is not ready: its members are being synchronized, or "
                                        "there are too few of them; try again");
  return served;
}

// A client that gives up closes its connection, and may then pass its lease on. The deadline does
// not cover that: it begins only when we read the request.
Result<Served> RequestGate::allowChange(const Context& ctx, const Served& served) {
  auto now = recheck(ctx, Need::kPrimary, std::nullopt);
  TRY(now);
  if (now->group != served.group)
    return fail(Errc::kUnavailable, "the group was restarted during the request");
  if (ctx.sender.gone()) return fail(Errc::kUnavailable, "the sender has given the request up");
  return now;
}

// Other OSDs learn of our registration before we have stored our first map. If we refused their
// requests in that time, each primary would exclude us from its groups.
bool RequestGate::isBehind(const Context& ctx) const {
  return std::max(ctx.target.epoch, ctx.mapEpoch) > map_.epoch() && (map_.leased() || !map_.map());
}

Task<Result<void>> RequestGate::catchUp(const Context& ctx) {
  const MapEpoch wanted = std::max(ctx.target.epoch, ctx.mapEpoch);
  (void)co_await source_.refresh(wanted);
  if (wanted > map_.epoch())
    co_return fail(Errc::kUnavailable,
                   "map epoch " + std::to_string(wanted.value) + " has not reached osd." +
                       std::to_string(map_.self().value) + " yet, which is at " +
                       std::to_string(map_.epoch().value) + "; try again");
  co_return Result<void>{};
}

Task<Result<Served>> RequestGate::admit(const Context& ctx, Need need,
                                        std::optional<ChunkId> chunk) {
  // After a restart of the MDS, a primary may get its lease before our next attempt to get one. A
  // refusal would make that primary exclude us.
  if (need == Need::kMember && !ctx.session && map_.map() && !map_.leased())
    (void)co_await source_.refresh(MapEpoch{map_.epoch().value + 1});
  if (isBehind(ctx)) CO_TRY(co_await catchUp(ctx));
  const auto activating = [&] {
    GroupRef group = groups_.find({ctx.target.pool, ctx.target.pg});
    return group && !group->committable && map_.check(ctx.target, need) ? group : nullptr;
  };
  if (GroupRef group = need == Need::kPrimary ? activating() : nullptr) {
    const TimePoint until = std::min(ctx.deadline, env_.reactor.now() + kActivation);
    for (; group && env_.reactor.now() < until; group = activating())
      (void)co_await group->changed.event().waitFor(until - env_.reactor.now());
  }
  co_return recheck(ctx, need, chunk);
}

Task<Locked> RequestGate::lock(const Mutation& m) {
  struct Part {
    ChunkId chunk;
    BlockRange range;
    bool exclusive;
  };
  std::vector<Part> parts;
  if (m.kind == Mutation::Kind::kRemove) {
    for (ChunkId id : m.removed) parts.push_back({id, {0, kBlocksPerChunk}, true});
  } else if (m.kind != Mutation::Kind::kNone) {
    parts.push_back({m.chunk, blocksOf(m.offset, m.length), true});
  }
  if (m.kind == Mutation::Kind::kClone) {
    const BlockRange read = blocksOf(m.sourceOffset, m.length);
    BlockRange& changed = parts.front().range;
    // Within one chunk, take one lock that spans both ranges. A second lock could queue behind a
    // request that waits for the first, and deadlock.
    if (m.source == m.chunk)
      changed = {std::min(changed.from, read.from), std::max(changed.to, read.to)};
    else
      parts.push_back({m.source, read, false});
  }
  std::ranges::sort(parts, {}, &Part::chunk);
  Locked locked;
  locked.chunks.reserve(parts.size());
  locked.guards.reserve(parts.size());
  for (const Part& p : parts) {
    locked.chunks.push_back(chunks_.use(p.chunk));
    locked.guards.push_back(
        co_await locked.chunks.back()->lock.lock(p.range.from, p.range.to, p.exclusive));
  }
  co_return locked;
}

void fillRead(OutMessage& out, ReadData data) {
  auto r = out.body<schema::OsdReply>().initRead();
  r.setVersion(data.version.value);
  r.setHole(data.hole);
  if (data.hole) return;
  Bytes crcs = crcBytes(data.crcs);
  r.setCrcs(capnp::Data::Reader(crcs.data(), crcs.size()));
  out.addPayload(std::move(data.data));
}

Result<OutMessage> answerExtents(OutMessage out, Store& store, ChunkId stored, uint32_t offset) {
  auto found = store.extents(stored, offset, kMaxExtents);
  TRY(found);
  auto e = out.body<schema::OsdReply>().initExtents();
  auto list = e.initData(static_cast<uint32_t>(found->size()));
  for (uint32_t i = 0; i < found->size(); ++i) {
    list[i].setOffset((*found)[i].first);
    list[i].setLength((*found)[i].second);
  }
  const bool all = found->size() < kMaxExtents;
  e.setEnd(all ? static_cast<uint32_t>(kChunkSize) : found->back().first + found->back().second);
  return out;
}

}  // namespace cairn::osd
