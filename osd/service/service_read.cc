// The requests that change nothing.
#include <algorithm>

#include "osd/service/erasure/shard_ids.h"
#include "osd/service/request_checks.h"
#include "osd/service/service.h"

namespace cairn::osd {

namespace {
constexpr size_t kMaxListed = 4096;
constexpr size_t kMaxDamaged = 256;
}  // namespace

Task<Result<OutMessage>> Service::stat(Context ctx, schema::Stat::Reader of) {
  const ChunkId chunk{of.getChunk()};
  auto served = co_await gate_.admit(ctx, Need::kMember, chunk);
  CO_TRY(served);
  const ChunkId stored = inStore(chunk, served->at.group->shardOf(map_.self()));
  auto info = store_.stat(stored);
  CO_TRY(info);
  OutMessage out = gate_.reply(ctx.target);
  auto s = out.body<schema::OsdReply>().initStat();
  s.setExists(info->has_value());
  if (*info) {
    s.setVersion((*info)->version.value);
    s.setBlocks((*info)->blocks);
  }
  if (*info && of.getOwn()) {
    auto own = store_.ownBlocks(stored);
    CO_TRY(own);
    s.setOwn(*own);
  }
  co_return out;
}

Result<OutMessage> Service::list(schema::Inventory::Reader what) {
  const size_t limit = std::clamp<size_t>(what.getLimit(), 1, kMaxListed);
  const ChunkId first{what.getAfter()};
  const uint8_t shard = what.getShard();
  ChunkId after = inStore(what.getStaged() ? staged(first) : first, shard);
  std::vector<ListedChunk> found;
  bool more = true;
  // An empty page ends the caller's listing, so read on while only given-up chunks are found.
  while (more && found.empty()) {
    auto page = store_.list(after, limit);
    TRY(page);
    more = page->size() == limit;
    for (const ListedChunk& c : *page) {
      // Store ids sort by staged bit and shard, so the requested chunks are contiguous.
      if (shardOf(c.info.group) != shard || isStaged(c.id) != what.getStaged()) {
        more = false;
        break;
      }
      after = c.id;
      const PlacementGroup* lists = groups_.lists(onWire(c.info.group));
      if (lists == nullptr || !isGivenUp(store_, *lists, c.info.group).value_or(false))
        found.push_back(c);
    }
  }
  OutMessage out;
  auto l = out.body<schema::OsdReply>().initList();
  auto chunks = l.initChunks(static_cast<uint32_t>(found.size()));
  for (uint32_t i = 0; i < found.size(); ++i) {
    const ListedChunk& c = found[i];
    chunks[i].setChunk(unstaged(onWire(c.id)).value);
    chunks[i].setVersion(c.info.version.value);
    chunks[i].setBlocks(c.info.blocks);
    chunks[i].setPool(c.info.group.pool.value);
    chunks[i].setPg(onWire(c.info.group).pg.value);
  }
  l.setMore(more);
  return out;
}

Result<OutMessage> Service::damaged(schema::Inventory::Reader what) {
  const size_t limit = std::clamp<size_t>(what.getLimit(), 1, kMaxDamaged);
  const auto& all = damage_.lost();
  auto at = all.upper_bound(ChunkId{what.getAfter()});
  const auto count = std::min<size_t>(limit, static_cast<size_t>(std::distance(at, all.end())));
  OutMessage out;
  auto reply = out.body<schema::OsdReply>().initDamaged();
  auto chunks = reply.initChunks(static_cast<uint32_t>(count));
  for (uint32_t i = 0; i < count; ++i, ++at) {
    const auto& [id, damage] = *at;
    chunks[i].setChunk(id.value);
    chunks[i].setPool(damage.group.pool.value);
    chunks[i].setPg(damage.group.pg.value);
    auto ranges = chunks[i].initRanges(static_cast<uint32_t>(damage.blocks.size()));
    for (uint32_t r = 0; r < damage.blocks.size(); ++r) {
      const BlockRange& blocks = damage.blocks[r];
      ranges[r].setOffset(static_cast<uint32_t>(blocks.from * kBlockSize));
      ranges[r].setLength(static_cast<uint32_t>((blocks.to - blocks.from) * kBlockSize));
    }
  }
  reply.setMore(at != all.end());
  return out;
}

Result<OutMessage> Service::suspects(const Context& ctx, schema::Inventory::Reader what) {
  const size_t limit = std::clamp<size_t>(what.getLimit(), 1, kMaxDamaged);
  const auto found =
      damage_.suspects({ctx.target.pool, ctx.target.pg}, ChunkId{what.getAfter()}, limit);
  OutMessage out;
  auto reply = out.body<schema::OsdReply>().initDamaged();
  auto chunks = reply.initChunks(static_cast<uint32_t>(found.size()));
  for (uint32_t i = 0; i < found.size(); ++i) chunks[i].setChunk(found[i].value);
  reply.setMore(found.size() == limit);
  return out;
}

Result<OutMessage> Service::awaited(const Context& ctx) {
  constexpr Duration kUsual = 500ms;  // a normal reply takes less
  auto members = members_.awaited({ctx.target.pool, ctx.target.pg});
  const TimePoint now = env_.reactor.now();
  std::erase_if(members, [&](const auto& m) { return now - m.second < kUsual; });
  OutMessage out;
  auto list = out.body<schema::OsdReply>().initAwaited(static_cast<uint32_t>(members.size()));
  uint32_t i = 0;
  for (auto [id, since] : members) {
    list[i].setOsd(id.value);
    list[i++].setForMs(static_cast<uint64_t>((now - since) / 1ms));
  }
  return out;
}

Result<OutMessage> Service::point(schema::Point::Reader what) {
  if (what.getIncarnation() != options_.incarnation)
    return fail(Errc::kStale, "the OSD has restarted");
  const uint64_t record = what.getRecord() != 0 ? what.getRecord() : store_.logged();
  const auto pending = store_.requestPoint(record);
  TRY(pending);
  OutMessage out;
  auto reply = out.body<schema::OsdReply>().initPoint();
  reply.setRecord(record);
  reply.setPending(*pending);
  return out;
}

// Says whether this OSD would serve.
Result<OutMessage> Service::ping() {
  if (!map_.leased())
    return fail(Errc::kUnavailable, "osd." + std::to_string(map_.self().value) + ": has no lease");
  OutMessage out;
  out.body<schema::OsdReply>().setNone();
  out.body<schema::OsdReply>().setPeerAddr(peers_.routes().ownAddress());
  return out;
}

}  // namespace cairn::osd
