// Reads whose data comes from a member near the client: see README.md, "Near reads".
#include <algorithm>

#include "common/crc/crc32c.h"
#include "osd/service/request_checks.h"
#include "osd/service/service.h"

namespace cairn::osd {

namespace {

// Fills `out` from the store's metadata. Returns false for a hole, and for a chunk that is missing
// or partly restored (isWhole): an ordinary read handles these.
Result<bool> fillReferral(OutMessage& out, Store& store, ChunkId chunk, uint32_t offset,
                          uint32_t length) {
  auto info = store.stat(chunk);
  TRY(info);
  if (!*info || !(*info)->version) return false;
  auto hole = store.isHole(chunk, offset, length);
  TRY(hole);
  if (*hole) return false;
  const BlockRange range = blocksOf(offset, length);
  std::vector<uint32_t> crcs;
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto crc = store.checksum(chunk, block);
    TRY(crc);
    crcs.push_back(crc->value_or(crc32cZeroBlock()));
  }
  auto referral = out.body<schema::OsdReply>().initReferral();
  referral.setVersion((*info)->version.value);
  const Bytes wire = crcBytes(crcs);
  referral.setCrcs({wire.data(), wire.size()});
  return true;
}

}  // namespace

Task<Result<Service::MemberRange>> Service::lockCopy(const Context& ctx, schema::Read::Reader what,
                                                     Need need, OsdId holder) {
  const ChunkId chunk{what.getChunk()};
  CO_TRY(checkRange(what.getOffset(), what.getLength(), true));
  if (what.getLength() > kMaxIoBytes) co_return fail(Errc::kInvalid, "a read of more than 4 MiB");
  CO_TRY(co_await gate_.admit(ctx, need, chunk));
  const BlockRange range = blocksOf(what.getOffset(), what.getLength());
  MemberRange held{chunks_.use(chunk), {}, chunk};
  held.guard = co_await held.chunk->lock.lock(range.from, range.to, false);
  auto served = gate_.recheck(ctx, need, chunk);
  CO_TRY(served);
  // The sender has the same epoch of the group, so it knows both facts.
  if (served->at.map->pool(ctx.target.pool)->erasureCoded() ||
      std::ranges::count(served->at.group->osds, holder) == 0)
    co_return fail(Errc::kInvalid,
                   "osd." + std::to_string(holder.value) + " holds no copy that is in sync");
  co_return Result<MemberRange>(std::move(held));
}

Task<Result<OutMessage>> Service::refer(Context ctx, schema::Read::Reader what) {
  const ChunkId chunk{what.getChunk()};
  {
    auto held = co_await lockCopy(ctx, what, Need::kPrimary, OsdId{what.getNear()});
    CO_TRY(held);
    OutMessage out = gate_.reply(ctx.target);
    // The ordinary read also deals with errors of the store.
    if (fillReferral(out, store_, chunk, what.getOffset(), what.getLength()).value_or(false))
      co_return out;
  }
  co_return co_await read(ctx, chunk, what.getOffset(), what.getLength());
}

Task<Result<OutMessage>> Service::readCopy(Context ctx, schema::Read::Reader what) {
  if (DiskQueues& disks = peers_.disks(); disks.own().active())
    CO_TRY(co_await disks.wait(ctx.session, std::vector(1, map_.self())));
  auto held = co_await lockCopy(ctx, what, Need::kMember, map_.self());
  CO_TRY(held);
  auto data = co_await peers_.disks().own().run(
      what.getLength(), store_.read(held->stored, what.getOffset(), what.getLength(), Via::kCache));
  if (!data && data.error().code == Errc::kCorrupt)
    damage_.suspect({ctx.target.pool, ctx.target.pg}, held->stored,
                    blocksOf(what.getOffset(), what.getLength()));
  CO_TRY(data);
  OutMessage out = gate_.reply(ctx.target);
  fillRead(out, std::move(*data));
  probe_.bytesRead += what.getLength();
  probe_.bytesReadNear += what.getLength();
  co_return out;
}

}  // namespace cairn::osd
