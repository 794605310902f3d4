#include "tools/tierd/chunk_reads.h"

#include <algorithm>
#include <cstring>

#include "common/crc/crc32c.h"

namespace cairn::tiering {
namespace {

schema::Read::Builder initChunkRead(schema::OsdRequest::Builder request, ChunkPlace chunk,
                                    uint32_t offset, uint32_t length) {
  request.setWritten(chunk.written);
  auto args = request.initRead();
  args.setChunk(chunk.id.value);
  args.setOffset(offset);
  args.setLength(length);
  return args;
}

Result<std::vector<uint32_t>> checksumsIn(const InMessage& reply, uint32_t length) {
  const auto body = reply.body<schema::OsdReply>();
  std::vector<uint32_t> crcs(length / kBlockSize, crc32cZeroBlock());
  if (body.isRead() && body.getRead().getHole()) return crcs;
  const auto sent = body.isReferral() ? body.getReferral().getCrcs() : body.getRead().getCrcs();
  if (sent.size() != crcs.size() * sizeof(uint32_t))
    return fail(Errc::kBadMessage, "the OSD sent a wrong number of checksums");
  std::memcpy(crcs.data(), sent.begin(), sent.size());
  return crcs;
}

// See schema::DigestReply::hashes.
bool showsDamage(capnp::Data::Reader hashes) {
  constexpr size_t kHashBytes = 16;
  for (size_t at = 0; at + kHashBytes <= hashes.size(); at += kHashBytes)
    if (std::ranges::all_of(hashes.slice(at, at + kHashBytes), [](uint8_t b) { return b == 0xff; }))
      return true;
  return false;
}

}  // namespace

Task<Result<StoredRanges>> storedRanges(Link& link, ChunkPlace chunk) {
  StoredRanges stored;
  for (uint32_t at = 0; at < kChunkSize;) {
    auto reply = co_await link.askPrimary(chunk.pool, chunk.id, [&](auto request) {
      request.setWritten(chunk.written);
      request.initExtents().setChunk(chunk.id.value);
      request.getExtents().setOffset(at);
    });
    CO_TRY(reply);
    const auto extents = reply->body<schema::OsdReply>().getExtents();
    if (extents.getEnd() <= at)
      co_return fail(Errc::kBadMessage, "the OSD's list of extents does not advance");
    for (auto range : extents.getData()) {
      const uint64_t end = roundUp(uint64_t{range.getOffset()} + range.getLength(), kBlockSize);
      if (end > kChunkSize) co_return fail(Errc::kBadMessage, "an extent ends beyond its chunk");
      stored.ranges.add(range.getOffset(), end);
      stored.end = std::max(stored.end, static_cast<uint32_t>(end));
      stored.bytes += range.getLength();
    }
    at = extents.getEnd();
  }
  co_return stored;
}

Task<Result<ChunkPiece>> readPiece(Link& link, ChunkPlace chunk, uint32_t offset, uint32_t length) {
  auto reply = co_await link.askPrimary(
      chunk.pool, chunk.id, [&](auto request) { initChunkRead(request, chunk, offset, length); });
  CO_TRY(reply);
  auto crcs = checksumsIn(*reply, length);
  CO_TRY(crcs);
  ChunkPiece piece{{}, std::move(*crcs)};
  const auto answer = reply->body<schema::OsdReply>().getRead();
  if (answer.getHole()) co_return piece;
  const auto sent = answer.getCrcs();
  piece.data = reply->payload();
  if (piece.data.size() != length ||
      !blockCrcsMatch(offset, piece.data.bytes(), {sent.begin(), sent.size()}))
    co_return fail(Errc::kCorrupt, "chunk " + std::to_string(chunk.id.value) + " arrived damaged");
  co_return piece;
}

Task<Result<std::vector<uint32_t>>> readChecksums(Link& link, ChunkPlace chunk, uint32_t offset,
                                                  uint32_t length) {
  auto reply = co_await link.askPrimary(chunk.pool, chunk.id, [&](auto request) {
    auto args = initChunkRead(request, chunk, offset, length);
    // The answer to a near read is a referral, which has the checksums and no data.
    const Pool& pool = *link.map().pool(chunk.pool);
    if (!pool.erasureCoded()) args.setNear(pool.pgs[request.getPg()].osds.front().value);
  });
  CO_TRY(reply);
  co_return checksumsIn(*reply, length);
}

Task<Result<void>> checkAllMembers(Link& link, ChunkPlace chunk,
                                   std::function<Task<Result<void>>()> step) {
  const std::shared_ptr<const ClusterMap> map = link.cluster().map;
  const Pool* pool = map->pool(chunk.pool);
  if (pool == nullptr) co_return fail(Errc::kUnavailable, "a chunk's pool is not in the map");
  const std::vector<OsdId>& members = pool->pgs[pool->pgOf(chunk.id).value].osds;
  for (uint32_t at = 0, end = 1; at < end; at += kMiB) {
    std::vector<Task<Result<InMessage>>> requests;
    for (OsdId member : members)
      requests.push_back(link.askMember(member, chunk.pool, chunk.id, [&](auto request) {
        auto args = request.initDigest();
        args.setChunk(chunk.id.value);
        args.setOffset(at);
        args.setLength(kMiB);
      }));
    auto replies = co_await whenAll(link.env().reactor, std::move(requests));
    const auto digest = [&](size_t i) { return replies[i]->body<schema::OsdReply>().getDigest(); };
    for (size_t i = 0; i < replies.size(); ++i) {
      CO_TRY(replies[i]);
      const auto hashes = digest(i).getHashes();
      if (showsDamage(hashes) || (!pool->erasureCoded() && hashes != digest(0).getHashes()))
        co_return fail(Errc::kCorrupt, "osd." + std::to_string(members[i].value) +
                                           " has damaged or different data");
      end = std::max(end, digest(i).getEnd());
    }
    CO_TRY(co_await step());
  }
  co_return Result<void>{};
}

}  // namespace cairn::tiering
