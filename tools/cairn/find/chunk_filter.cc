#include "tools/cairn/find/chunk_filter.h"

#include <algorithm>
#include <iostream>

#include "common/base/text.h"
#include "common/cluster/health.h"
#include "tools/cairn/osd_selection.h"

namespace cairn::tools::finder {
namespace {

constexpr uint32_t kChunksPerRequest = 1024;

Result<void> addOsds(const NamedOsds& named, const ClusterMap& map, std::set<OsdId>& to) {
  std::vector<OsdSelection> selections;
  if (!named.ids.empty()) selections.push_back({.ids = named.ids});
  for (const std::string& host : named.hosts) selections.push_back({.host = host});
  for (const std::string& rack : named.racks) selections.push_back({.rack = rack});
  for (const OsdSelection& selection : selections) {
    auto ids = selectedOsds(selection, map);
    TRY(ids);
    for (uint32_t id : *ids) to.emplace(id);
  }
  return {};
}

}  // namespace

Task<Result<void>> ChunkFilter::judgeGroups() {
  CO_TRY(addOsds(wanted_.on, map_, on_));
  CO_TRY(addOsds(wanted_.without, map_, without_));
  for (const std::string& name : wanted_.pools)
    if (map_.poolByName(name) == nullptr)
      co_return fail(Errc::kNotFound,
                     "there is no pool " + quotedName(name) + "; see: cairn pool ls");
  for (OsdId id : on_)
    if (!map_.osd(id)->up)
      std::cerr << "warning: osd." << id.value
                << " is down, so any missing copy or shard counts as its data\n";
  std::vector<Task<Result<void>>> tasks;
  for (const auto& [id, pool] : map_.pools) {
    if (!wanted_.pools.empty() && std::ranges::count(wanted_.pools, pool.name) == 0) continue;
    for (uint32_t i = 0; i < pool.pgs.size(); ++i)
      if (on_.empty() || isOnWantedOsd(pool, pool.pgs[i])) tasks.push_back(judge(pool, PgIndex(i)));
  }
  CO_TRY(co_await whenAllSucceed(link_.env().reactor, std::move(tasks)));
  co_return Result<void>{};
}

bool ChunkFilter::isOnWantedOsd(const Pool& pool, const PlacementGroup& group) const {
  // The map does not say which groups an OSD left when it went down.
  const bool lacksMember = group.inSync() + group.complete.size() < pool.width();
  return std::ranges::any_of(on_, [&](OsdId id) {
    for (const auto* members : {&group.osds, &group.joining, &group.complete})
      if (std::ranges::count(*members, id) != 0) return true;
    const OsdEntry& osd = *map_.osd(id);
    return lacksMember && !osd.up && pool.acceptsClassOf(osd);
  });
}

Task<Result<void>> ChunkFilter::judge(const Pool& pool, PgIndex index) {
  PlacementGroup left = pool.pgs[index.value];
  std::erase_if(left.osds, [&](OsdId id) {
    const OsdEntry* osd = map_.osd(id);
    return osd == nullptr || !osd->up || without_.contains(id);
  });
  Result<bool> all = !wanted_.degraded || pgState(map_, pool, left) >= PgState::kDegraded;
  if (wanted_.unavailable) all = co_await isUnreadable(pool, index, left);
  CO_TRY(all);
  if (*all || left.emptied)
    groups_[{pool.id, index}] = *all ? Matching::kAllChunks : Matching::kLostChunks;
  co_return Result<void>{};
}

// A group with too few copies for writes serves reads only if its primary took over while there
// were enough ("Too few members" in osd/README.md). The map does not show that.
Task<Result<bool>> ChunkFilter::isUnreadable(const Pool& pool, PgIndex index, PlacementGroup left) {
  if (left.inSync() < pool.needed()) co_return true;
  if (pool.erasureCoded() || left.inSync() >= pool.minSize) co_return false;
  const PlacementGroup& now = pool.pgs[index.value];
  if (left.osds.front() != now.osds.front()) co_return true;
  if (now.inSync() >= pool.minSize) co_return false;
  ChunkId any(1);  // it need not exist
  while (pool.pgOf(any) != index) ++any.value;
  auto answer = co_await probe(pool.id, any, false);
  CO_TRY(answer);
  co_return *answer == Errc::kUnavailable;
}

Task<Result<bool>> ChunkFilter::isLost(InodeId file, schema::ChunkRef::Reader chunk) {
  if (!chunk.getWritten()) co_return false;
  auto answer = co_await probe(PoolId(chunk.getPool()), ChunkId(chunk.getChunk()), true);
  CO_TRY(answer);
  if (*answer == Errc::kOk) co_return false;
  // A truncation or a move to another pool may have removed the chunk meanwhile.
  auto reply = co_await askChunks(file, chunk.getIndex(), 1);
  CO_TRY(reply);
  const auto now = reply->body<schema::MdsReply>().getChunks().getChunks();
  co_return now.size() != 0 && now[0].getChunk() == chunk.getChunk();
}

Task<Result<Errc>> ChunkFilter::probe(PoolId pool, ChunkId chunk, bool written) {
  co_await probes_.acquire();
  auto reply = co_await link_.askPrimary(pool, chunk, [&](schema::OsdRequest::Builder request) {
    request.setBackground(false);  // like the read of a client
    request.setWritten(written);
    request.initExtents().setChunk(chunk.value);
    request.getExtents().setOffset(kChunkSize - kBlockSize);  // the OSD locks from here on
  });
  probes_.release();
  const Errc code = reply ? Errc::kOk : reply.error().code;
  if (code == Errc::kOk || code == Errc::kStale) co_return code;
  if (code == Errc::kUnavailable || code == Errc::kTimeout) co_return Errc::kUnavailable;
  co_return fail(code, "an OSD of pool " + map_.pool(pool)->name + " cannot be asked (" +
                           reply.error().text() + "); see: cairn status");
}

Task<Result<InMessage>> ChunkFilter::askChunks(InodeId file, uint32_t first, uint32_t count) {
  return link_.askMds([=](schema::MdsRequest::Builder request) {
    auto args = request.initChunks();
    args.setIno(file.value);
    args.setFirst(first);
    args.setCount(count);
  });
}

Task<Result<bool>> ChunkFilter::matches(InodeId file, uint64_t sizeBytes, uint32_t chunkCount) {
  const auto end = static_cast<uint32_t>(roundUp(sizeBytes, kChunkSize) / kChunkSize);
  for (uint32_t first = 0, seen = 0; first < end && seen < chunkCount; first += kChunksPerRequest) {
    auto reply = co_await askChunks(file, first, std::min(kChunksPerRequest, end - first));
    CO_TRY(reply);
    for (auto chunk : reply->body<schema::MdsReply>().getChunks().getChunks()) {
      ++seen;
      const Pool* pool = map_.pool(PoolId(chunk.getPool()));
      if (pool == nullptr) continue;  // created during the walk
      const auto group = groups_.find({pool->id, pool->pgOf(ChunkId(chunk.getChunk()))});
      if (group == groups_.end()) continue;
      if (group->second == Matching::kAllChunks) co_return true;
      auto lost = co_await isLost(file, chunk);
      if (!lost || *lost) co_return lost;
    }
  }
  co_return false;
}

}  // namespace cairn::tools::finder
