// Requests to the primary: checked here, and served by the kind of their pool.
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/request_checks.h"
#include "osd/service/service.h"

namespace cairn::osd {

PoolKind& Service::kindOf(const Context& ctx) const {
  return groups_.kind({ctx.target.pool, ctx.target.pg});
}

Task<Result<OutMessage>> Service::read(Context ctx, ChunkId chunk, uint32_t offset,
                                       uint32_t length) {
  CO_TRY(checkRange(offset, length, true));
  if (length > kMaxIoBytes) co_return fail(Errc::kInvalid, "a read of more than 4 MiB");
  co_return co_await kindOf(ctx).read(ctx, chunk, offset, length);
}

Task<Result<OutMessage>> Service::extents(Context ctx, ChunkId chunk, uint32_t offset) {
  CO_TRY(checkRange(offset, 1, false));
  co_return co_await kindOf(ctx).extents(ctx, chunk, offset);
}

Task<Result<OutMessage>> Service::write(Context ctx, ChunkId chunk, uint32_t offset,
                                        uint32_t length, Buffer payload, Bytes crcs) {
  CO_TRY(checkRange(offset, length, false));
  CO_TRY(checkPayload(offset, length, payload, crcs));
  if (const PlacementGroup* lists = groups_.lists({ctx.target.pool, ctx.target.pg})) {
    std::vector<OsdId> members = lists->osds;
    if (const GroupRef group = groups_.find({ctx.target.pool, ctx.target.pg}))
      for (const auto& [id, joiner] : group->joiners)
        if (joiner->following) members.push_back(id);
    CO_TRY(co_await peers_.disks().wait(ctx.session, std::move(members)));
  }
  co_return co_await kindOf(ctx).write(ctx, chunk, offset, length, std::move(payload), crcs);
}

Task<Result<OutMessage>> Service::zero(Context ctx, ChunkId chunk, uint32_t offset,
                                       uint32_t length) {
  CO_TRY(checkRange(offset, length, false));
  co_return co_await kindOf(ctx).zero(ctx, chunk, offset, length);
}

Task<Result<OutMessage>> Service::allocate(Context ctx, ChunkId chunk, uint32_t offset,
                                           uint32_t length) {
  CO_TRY(checkRange(offset, length, false));
  co_return co_await kindOf(ctx).allocate(ctx, chunk, offset, length);
}

Task<Result<OutMessage>> Service::clone(Context ctx, Mutation what, bool sourceWritten) {
  co_return co_await kindOf(ctx).clone(ctx, std::move(what), sourceWritten);
}

Task<Result<OutMessage>> Service::remove(Context ctx, std::vector<ChunkId> chunks) {
  CO_TRY(co_await gate_.admit(ctx, Need::kPrimary, std::nullopt));
  Mutation m;
  m.kind = Mutation::Kind::kRemove;
  m.removed = kindOf(ctx).removedWith(std::move(chunks));
  // Prevent the chunks from being recreated, then wait for the operations that use them.
  for (ChunkId id : m.removed) chunks_.bury(id);
  const Locked locked = co_await gate_.lock(m);
  auto served = gate_.recheck(ctx, Need::kPrimary, std::nullopt);
  CO_TRY(served);
  for (ChunkId id : m.removed) CO_TRY(MapState::checkChunk(served->at, ctx.target, unstaged(id)));
  Result<ChunkVersion> version;
  if (!m.removed.empty())
    version = co_await replicator_.mutate(std::move(served->at), served->group, std::move(m));
  CO_TRY(version);
  for (const ChunkTable::Ref& chunk : locked.chunks) damage_.changed(unstaged(chunk.id()));
  OutMessage out = gate_.reply(ctx.target);
  out.body<schema::OsdReply>().setVersion(version->value);
  co_return out;
}

}  // namespace cairn::osd
