#include "tools/tierd/chunk_copy.h"

#include <algorithm>
#include <cstring>

#include "common/crc/crc32c.h"
#include "tools/tierd/decision.h"

namespace cairn::tiering {
namespace {

ChunkCopy::Place placeOf(schema::ChunkRef::Reader ref) {
  return {PoolId(ref.getPool()), ChunkId(ref.getChunk()), ref.getWritten()};
}

bool isZeroBlock(const uint8_t* block) {
  return block[0] == 0 && std::memcmp(block, block + 1, kBlockSize - 1) == 0;
}

}  // namespace

ChunkCopy::ChunkCopy(Link& link, schema::TierCopy::Reader copy, uint64_t fileSize)
    : link_(link),
      from_(placeOf(copy.getFrom())),
      to_(placeOf(copy.getTo())),
      visibleEnd_(static_cast<uint32_t>(
          roundUp(bytesInChunk(fileSize, copy.getFrom().getIndex()), kBlockSize))),
      end_(visibleEnd_) {}

Task<Result<uint64_t>> ChunkCopy::measure() {
  uint64_t bytes = 0;
  for (uint32_t at = 0; at < kChunkSize;) {
    auto reply = co_await link_.askPrimary(from_.pool, from_.id, [&](auto request) {
      request.setWritten(from_.written);
      request.initExtents().setChunk(from_.id.value);
      request.getExtents().setOffset(at);
    });
    CO_TRY(reply);
    const auto extents = reply->body<schema::OsdReply>().getExtents();
    if (extents.getEnd() <= at)
      co_return fail(Errc::kBadMessage, "the OSD's list of extents does not advance");
    for (auto range : extents.getData()) {
      const uint64_t end = roundUp(uint64_t{range.getOffset()} + range.getLength(), kBlockSize);
      if (end > kChunkSize) co_return fail(Errc::kBadMessage, "an extent ends beyond its chunk");
      stored_.add(range.getOffset(), end);
      end_ = std::max(end_, static_cast<uint32_t>(end));
      bytes += range.getLength();
    }
    at = extents.getEnd();
  }
  co_return bytes;
}

Task<Result<ChunkCopy::Piece>> ChunkCopy::read(Place from, uint32_t offset, uint32_t length) {
  auto reply = co_await link_.askPrimary(from.pool, from.id, [&](auto request) {
    request.setWritten(from.written);
    auto args = request.initRead();
    args.setChunk(from.id.value);
    args.setOffset(offset);
    args.setLength(length);
  });
  CO_TRY(reply);
  const auto answer = reply->body<schema::OsdReply>().getRead();
  Piece piece{{}, std::vector<uint32_t>(length / kBlockSize, crc32cZeroBlock())};
  if (answer.getHole()) co_return piece;
  const auto crcs = answer.getCrcs();
  piece.data = reply->payload();
  if (piece.data.size() != length ||
      !blockCrcsMatch(offset, piece.data.bytes(), {crcs.begin(), crcs.size()}))
    co_return fail(Errc::kCorrupt, "chunk " + std::to_string(from.id.value) + " arrived damaged");
  std::memcpy(piece.crcs.data(), crcs.begin(), piece.crcs.size() * sizeof(uint32_t));
  co_return piece;
}

// Holes stay holes, and zeros that the file has stored stay stored.
Task<Result<void>> ChunkCopy::write(const Piece& piece, uint32_t offset) {
  for (uint32_t from = 0, to = 0; from < piece.data.size(); from = to + kBlockSize) {
    bool anyData = false;
    for (to = from; to < piece.data.size(); to += kBlockSize) {
      const bool zero = isZeroBlock(piece.data.data() + to);
      if (zero && (offset + to >= visibleEnd_ || !stored_.contains(offset + to))) break;
      anyData = anyData || !zero;
    }
    if (to == from) continue;
    const Link::FillOsd fill = [&](schema::OsdRequest::Builder request) {
      request.setWritten(to_.written);
      auto args = request.initWrite();
      args.setChunk(to_.id.value);
      args.setOffset(offset + from);
      args.setLength(to - from);
      args.setCrcs(
          kj::arrayPtr(&piece.crcs[from / kBlockSize], (to - from) / kBlockSize).asBytes());
    };
    CO_TRY(co_await link_.askPrimary(to_.pool, to_.id, fill, piece.data.slice(from, to - from)));
    to_.written = to_.written || anyData;
  }
  co_return Result<void>{};
}

Task<Result<void>> ChunkCopy::run(uint32_t pieceBytes, Step step) {
  std::vector<std::vector<uint32_t>> expected;
  for (uint32_t at = 0; at < end_; at += pieceBytes) {
    auto piece = co_await read(from_, at, std::min(pieceBytes, end_ - at));
    CO_TRY(piece);
    CO_TRY(co_await write(*piece, at));
    expected.push_back(std::move(piece->crcs));
    CO_TRY(co_await step());
  }
  for (uint32_t at = 0; at < end_; at += pieceBytes) {
    auto piece = co_await read(to_, at, std::min(pieceBytes, end_ - at));
    CO_TRY(piece);
    if (piece->crcs != expected[at / pieceBytes])
      co_return fail(Errc::kCorrupt, "the copy of chunk " + std::to_string(from_.id.value) +
                                         " differs from it; run: cairn scrub start --deep");
    CO_TRY(co_await step());
  }
  co_return Result<void>{};
}

}  // namespace cairn::tiering
