// Requests between a group's primary and its members, present or former. Administrators may also
// request digests.
#include <algorithm>
#include <cstring>

#include "osd/service/erasure/shard_ids.h"
#include "osd/service/own_blocks.h"
#include "osd/service/request_checks.h"
#include "osd/service/service.h"

namespace cairn::osd {

namespace {
constexpr uint32_t kMaxChanges = 4096;
constexpr uint32_t kMaxSizes = 256;  // each needs a lookup of a chunk header

Result<void> checkSalvage(const Pool* pool, uint8_t shard, const Identity& sender) {
  if (sender.role != schema::Hello::Role::OSD)
    return fail(Errc::kPermission, "only OSDs may offer or request old data");
  if (pool == nullptr) return fail(Errc::kStaleEpoch, "the pool is not in the map");
  if (shard >= (pool->erasureCoded() ? pool->width() : 1))
    return fail(Errc::kInvalid, "the pool has no shard " + std::to_string(shard));
  return {};
}
}  // namespace

Result<void> Service::checkPrimary(const Placement& at, const Identity& sender) const {
  const OsdId primary = at.group->osds.empty() ? OsdId{} : at.group->osds.front();
  if (sender.role == schema::Hello::Role::OSD && sender.peer == primary.value &&
      primary != map_.self())
    return {};
  return fail(Errc::kStaleEpoch, "only the primary may send this request; the primary is osd." +
                                     std::to_string(primary.value) + ", in map epoch " +
                                     std::to_string(map_.epoch().value));
}

Task<Result<OutMessage>> Service::replicate(Context ctx, schema::Replicate::Reader request,
                                            Buffer payload, Identity sender) {
  auto m = parseMutation(request, payload);
  CO_TRY(m);
  payload = {};
  const Stamp stamp{{ctx.target.pool, ctx.target.pg},
                    ChunkVersion{request.getVersion()},
                    ChunkVersion{request.getCommitted()}};
  // Exclude recovery traffic, which carries either no committed number or nothing else.
  if (stamp.committed && m->kind != Mutation::Kind::kNone) throttle_.noteMember();
  CO_TRY(co_await gate_.admit(ctx, Need::kMember, std::nullopt));
  const Locked locked = co_await gate_.lock(*m);
  auto served = gate_.recheck(ctx, Need::kMember, std::nullopt);
  CO_TRY(served);
  for (const ChunkTable::Ref& chunk : locked.chunks)
    CO_TRY(MapState::checkChunk(served->at, ctx.target, unstaged(chunk.id())));
  CO_TRY(checkPrimary(served->at, sender));
  if (!stamp.committed) CO_TRY(recovery_.checkRoom(stamp.group, *m));
  const uint64_t bytes = m->crcs.size() * kBlockSize;
  const uint8_t shard = served->at.group->shardOf(map_.self());
  const bool lost = m->kind == Mutation::Kind::kLose;
  const BlockRange range = blocksOf(m->offset, m->length);
  CO_TRY(co_await replicator_.apply(std::move(*m), stamp, shard));
  for (const ChunkTable::Ref& chunk : locked.chunks) damage_.changed(unstaged(chunk.id()));
  if (lost) damage_.suspect(stamp.group, locked.chunks.front().id(), range);
  probe_.bytesReplicated += bytes;
  OutMessage out = gate_.reply(ctx.target);
  out.body<schema::OsdReply>().setVersion(stamp.version.value);
  co_return out;
}

Task<Result<OutMessage>> Service::changes(Context ctx, schema::Changes::Reader request,
                                          Identity sender) {
  auto served = co_await gate_.admit(ctx, Need::kMember, std::nullopt);
  CO_TRY(served);
  CO_TRY(checkPrimary(served->at, sender));
  const GroupId group{ctx.target.pool, ctx.target.pg};
  co_await replicator_.applied(group);
  const bool sizes = request.getSizes(), shares = request.getShares();
  const auto limit =
      std::clamp<uint32_t>(request.getLimit(), 1, sizes || shares ? kMaxSizes : kMaxChanges);
  const uint8_t shard = served->at.group->shardOf(map_.self());
  auto state = store_.groupState(inStore(group, shard));
  CO_TRY(state);
  const Changed after{ChunkVersion{request.getAfter()},
                      inStore(ChunkId{request.getAfterChunk()}, shard), false};
  auto found = store_.changes(inStore(group, shard), after, limit);
  CO_TRY(found);
  OutMessage out = gate_.reply(ctx.target);
  auto r = out.body<schema::OsdReply>().initChanges();
  r.setCommitted(state->committed.value);
  r.setLast(state->last.value);
  r.setTrimmed(state->trimmed.value);
  auto list = r.initChanges(static_cast<uint32_t>(found->size()));
  for (uint32_t i = 0; i < found->size(); ++i) {
    list[i].setChunk(onWire((*found)[i].chunk).value);
    list[i].setVersion((*found)[i].version.value);
    list[i].setRemoved((*found)[i].removed);
    if (shares) {
      co_await yield(env_.reactor);  // the whole map of the chunk is read
      auto places = placesHere(store_, (*found)[i].chunk);
      CO_TRY(places);
      list[i].setShares(places->shares);
    }
    if (!sizes || (*found)[i].removed) continue;
    auto info = store_.stat((*found)[i].chunk);
    CO_TRY(info);
    if (*info) list[i].setBlocks((*info)->blocks);
  }
  r.setMore(found->size() == limit);
  co_return out;
}

Task<Result<Service::MemberRange>> Service::lockForRead(const Context& ctx, ChunkId chunk,
                                                        uint32_t offset, uint32_t length,
                                                        Identity sender, bool admins) {
  CO_TRY(checkRange(offset, length, true));
  if (length > kMaxIoBytes) co_return fail(Errc::kInvalid, "more than 4 MiB at once");
  CO_TRY(co_await gate_.admit(ctx, Need::kMember, chunk));
  const BlockRange range = blocksOf(offset, length);
  MemberRange held{chunks_.use(chunk), {}, {}};
  held.guard = co_await held.chunk->lock.lock(range.from, range.to, false);
  auto served = gate_.recheck(ctx, Need::kMember, chunk);
  CO_TRY(served);
  if (!admins || sender.role != schema::Hello::Role::ADMIN)
    CO_TRY(checkPrimary(served->at, sender));
  held.stored = inStore(chunk, served->at.group->shardOf(map_.self()));
  co_return Result<MemberRange>(std::move(held));
}

Task<Result<OutMessage>> Service::digest(Context ctx, ChunkId chunk, uint32_t offset,
                                         uint32_t length, Identity sender) {
  // Administrators may ask too, for fsck.
  auto held = co_await lockForRead(ctx, chunk, offset, length, sender, true);
  CO_TRY(held);
  const BlockRange range = blocksOf(offset, length);
  auto info = store_.stat(held->stored);
  CO_TRY(info);
  auto end = endOf(store_, held->stored);
  CO_TRY(end);
  auto hashes = co_await ownHashes(store_, held->stored, range);
  CO_TRY(hashes);
  if (std::ranges::count(*hashes, kDamagedHash) != 0)
    damage_.suspect({ctx.target.pool, ctx.target.pg}, chunk, range);
  OutMessage out = gate_.reply(ctx.target);
  auto r = out.body<schema::OsdReply>().initDigest();
  r.setExists(info->has_value());
  if (*info) r.setVersion((*info)->version.value);
  r.setEnd(*end);
  auto bytes = r.initHashes(static_cast<uint32_t>(hashes->size() * sizeof(BlockHash)));
  std::memcpy(bytes.begin(), hashes->data(), bytes.size());
  co_return out;
}

Task<Result<OutMessage>> Service::fetch(Context ctx, schema::Read::Reader request,
                                        Identity sender) {
  const ChunkId chunk{request.getChunk()};
  const uint32_t offset = request.getOffset(), length = request.getLength();
  auto held = co_await lockForRead(ctx, chunk, offset, length, sender, false);
  CO_TRY(held);
  auto data = co_await store_.read(held->stored, offset, length,
                                   request.getCached() ? Via::kCache : Via::kDisk);
  if (!data && data.error().code == Errc::kCorrupt)
    damage_.suspect({ctx.target.pool, ctx.target.pg}, chunk, blocksOf(offset, length));
  CO_TRY(data);
  OutMessage out = gate_.reply(ctx.target);
  fillRead(out, std::move(*data));
  co_return out;
}

Task<Result<OutMessage>> Service::places(Context ctx, schema::Places::Reader request,
                                         Identity sender) {
  const ChunkId chunk{request.getChunk()};
  const BlockRange blocks{request.getFrom(), request.getTo()};
  if (blocks.from >= blocks.to || blocks.to > kBlocksPerChunk)
    co_return fail(Errc::kInvalid, "the blocks are not within a chunk");
  CO_TRY(co_await gate_.admit(ctx, Need::kMember, chunk));
  auto entry = chunks_.use(chunk);
  auto guard = co_await entry->lock.lock(blocks.from, blocks.to, false);
  auto served = gate_.recheck(ctx, Need::kMember, chunk);
  CO_TRY(served);
  CO_TRY(checkPrimary(served->at, sender));
  auto found = placesHere(store_, inStore(chunk, served->at.group->shardOf(map_.self())), blocks);
  CO_TRY(found);
  OutMessage out = gate_.reply(ctx.target);
  auto r = out.body<schema::OsdReply>().initPlaces();
  r.setVersion(found->version.value);
  r.setShares(found->shares);
  auto runs = r.initRuns(static_cast<uint32_t>(found->runs.size()));
  for (uint32_t i = 0; i < runs.size(); ++i) {
    runs[i].setFirst(found->runs[i].first);
    runs[i].setCount(found->runs[i].count);
    runs[i].setPlace(found->runs[i].place);
  }
  co_return out;
}

Task<Result<OutMessage>> Service::stagedOps(Context ctx, ChunkId chunk, Identity sender) {
  auto served = co_await gate_.admit(ctx, Need::kMember, chunk);
  CO_TRY(served);
  CO_TRY(checkPrimary(served->at, sender));
  const uint8_t shard = served->at.group->shardOf(map_.self());
  const GroupId group{ctx.target.pool, ctx.target.pg};
  co_await replicator_.applied(group);
  auto ops = co_await stagedIn(store_, group, shard, chunk);
  CO_TRY(ops);
  CO_TRY(gate_.recheck(ctx, Need::kMember, chunk));
  OutMessage out = gate_.reply(ctx.target);
  auto r = out.body<schema::OsdReply>().initStaged();
  auto list = r.initOps(static_cast<uint32_t>(ops->size()));
  for (uint32_t i = 0; i < ops->size(); ++i) {
    const StagedOp& op = (*ops)[i];
    list[i].setNumber(op.number.value);
    list[i].setFromRow(op.rows.from);
    list[i].setToRow(op.rows.to);
    list[i].setShards(op.shards);
    list[i].setSlot(op.slot);
    list[i].setZero(op.zero);
    list[i].setSource(op.source.value);
    list[i].setFill(op.fill);
    list[i].setUnread(op.unread);
  }
  co_return out;
}

Task<Result<OutMessage>> Service::shardExtents(Context ctx, ChunkId chunk, uint32_t offset,
                                               Identity sender) {
  CO_TRY(checkRange(offset, 1, false));
  auto served = co_await gate_.admit(ctx, Need::kMember, chunk);
  CO_TRY(served);
  CO_TRY(checkPrimary(served->at, sender));
  const ChunkId stored = inStore(chunk, served->at.group->shardOf(map_.self()));
  co_return answerExtents(gate_.reply(ctx.target), store_, stored, offset);
}

Result<OutMessage> Service::offer(const Context& ctx, uint8_t shard, Identity sender) {
  const GroupId group{ctx.target.pool, ctx.target.pg};
  TRY(checkSalvage(groups_.pool(group), shard, sender));
  const Holder from(OsdId{static_cast<uint32_t>(sender.peer)}, shard);
  OutMessage out;
  out.body<schema::OsdReply>().setNeeded(salvager_.offered(group, ctx.target.epoch, from));
  return out;
}

// Needs neither a lease nor the sender's epoch: the sender verifies the data.
Task<Result<OutMessage>> Service::salvage(Context ctx, schema::Salvage::Reader request,
                                          Identity sender) {
  const GroupId group{ctx.target.pool, ctx.target.pg};
  const ChunkId chunk{request.getChunk()};
  CO_TRY(checkSalvage(groups_.pool(group), request.getShard(), sender));
  CO_TRY(MapState::checkChunk({map_.map(), nullptr}, ctx.target, chunk));
  if (request.getBlock() >= kBlocksPerChunk)
    co_return fail(Errc::kInvalid, "the block is not within a chunk");
  auto held = co_await salvager_.serve(group, chunk, request.getShard(), request.getBlock());
  CO_TRY(held);
  OutMessage out;
  if (held->data)
    fillRead(out, std::move(*held->data));
  else
    out.body<schema::OsdReply>().setChecksum(held->checksum);
  co_return out;
}

}  // namespace cairn::osd
