#include "tools/tierd/chunk_copy.h"

#include <algorithm>
#include <cstring>

#include "tools/tierd/decision.h"

namespace cairn::tiering {
namespace {

ChunkPlace placeOf(schema::ChunkRef::Reader ref) {
  return {PoolId(ref.getPool()), ChunkId(ref.getChunk()), ref.getWritten()};
}

bool isZeroBlock(const uint8_t* block) {
  return block[0] == 0 && std::memcmp(block, block + 1, kBlockSize - 1) == 0;
}

bool isZeroAt(const ChunkPiece& piece, uint32_t at) {
  return piece.data.empty() || isZeroBlock(piece.data.data() + at);
}

enum class BlockChange : uint8_t { kNone, kWrite, kZero };

BlockChange changeAt(const ChunkPiece& wanted, const ChunkPiece& present, uint32_t at) {
  if (isZeroAt(wanted, at)) return isZeroAt(present, at) ? BlockChange::kNone : BlockChange::kZero;
  const bool equal =
      !present.data.empty() &&
      std::memcmp(wanted.data.data() + at, present.data.data() + at, kBlockSize) == 0;
  return equal ? BlockChange::kNone : BlockChange::kWrite;
}

bool haveSameBytes(const ChunkPiece& a, const ChunkPiece& b) {
  if (!a.data.empty() && !b.data.empty())
    return std::memcmp(a.data.data(), b.data.data(), a.data.size()) == 0;
  const Buffer& other = a.data.empty() ? b.data : a.data;
  for (size_t at = 0; at < other.size(); at += kBlockSize)
    if (!isZeroBlock(other.data() + at)) return false;
  return true;
}

// Damage in a clone comes from its original, and not from the file that is being replaced.
Error ofOriginal(Error error) {
  if (error.code == Errc::kCorrupt)
    error.message =
        "its original is damaged (" + error.message + "); run: cairn scrub start --deep";
  return error;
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
  auto stored = co_await storedRanges(link_, from_);
  CO_TRY(stored);
  stored_ = std::move(stored->ranges);
  end_ = std::max(end_, stored->end);
  co_return stored->bytes;
}

// Holes stay holes, and zeros that the file has stored stay stored.
Task<Result<void>> ChunkCopy::write(const ChunkPiece& piece, uint32_t offset) {
  for (uint32_t from = 0, to = 0; from < piece.data.size(); from = to + kBlockSize) {
    bool anyData = false;
    for (to = from; to < piece.data.size(); to += kBlockSize) {
      const bool zero = isZeroBlock(piece.data.data() + to);
      if (zero && (offset + to >= visibleEnd_ || !stored_.contains(offset + to))) break;
      anyData = anyData || !zero;
    }
    if (to == from) continue;
    CO_TRY(co_await writeRange(piece, offset, from, to));
    to_.written = to_.written || anyData;
  }
  co_return Result<void>{};
}

Task<Result<void>> ChunkCopy::writeRange(const ChunkPiece& piece, uint32_t offset, uint32_t from,
                                         uint32_t to) {
  const Link::FillOsd fill = [&](schema::OsdRequest::Builder request) {
    request.setWritten(to_.written);
    auto args = request.initWrite();
    args.setChunk(to_.id.value);
    args.setOffset(offset + from);
    args.setLength(to - from);
    args.setCrcs(kj::arrayPtr(&piece.crcs[from / kBlockSize], (to - from) / kBlockSize).asBytes());
  };
  CO_TRY(co_await link_.askPrimary(to_.pool, to_.id, fill, piece.data.slice(from, to - from)));
  co_return Result<void>{};
}

Task<Result<InMessage>> ChunkCopy::zeroRange(uint32_t offset, uint32_t length) {
  co_return co_await link_.askPrimary(to_.pool, to_.id, [&](auto request) {
    request.setWritten(to_.written);
    auto args = request.initZero();
    args.setChunk(to_.id.value);
    args.setOffset(offset);
    args.setLength(length);
  });
}

Task<Result<void>> ChunkCopy::verify(uint32_t offset, const std::vector<uint32_t>& crcs) {
  auto piece =
      co_await readPiece(link_, to_, offset, static_cast<uint32_t>(crcs.size() * kBlockSize));
  CO_TRY(piece);
  if (piece->crcs == crcs) co_return Result<void>{};
  co_return fail(Errc::kCorrupt, "the copy of chunk " + std::to_string(from_.id.value) +
                                     " differs from it; run: cairn scrub start --deep");
}

Task<Result<InMessage>> ChunkCopy::cloneFrom(ChunkId other) {
  co_return co_await link_.askPrimary(to_.pool, to_.id, [&](auto request) {
    auto args = request.initClone();
    args.setSource(other.value);
    args.setSourceWritten(true);
    args.setTarget(to_.id.value);
    args.setLength(kChunkSize);
  });
}

Task<Result<void>> ChunkCopy::run(uint32_t pieceBytes, Step step) {
  std::vector<std::vector<uint32_t>> expected;
  for (uint32_t at = 0; at < end_; at += pieceBytes) {
    auto piece = co_await readPiece(link_, from_, at, std::min(pieceBytes, end_ - at));
    CO_TRY(piece);
    CO_TRY(co_await write(*piece, at));
    expected.push_back(std::move(piece->crcs));
    CO_TRY(co_await step());
  }
  for (uint32_t at = 0; at < end_; at += pieceBytes) {
    CO_TRY(co_await verify(at, expected[at / pieceBytes]));
    CO_TRY(co_await step());
  }
  co_return Result<void>{};
}

Task<Result<std::pair<ChunkPiece, ChunkPiece>>> ChunkCopy::readBoth(uint32_t at, uint32_t length) {
  std::vector<Task<Result<ChunkPiece>>> reads;
  for (const ChunkPlace& chunk : {from_, to_}) reads.push_back(readPiece(link_, chunk, at, length));
  auto pieces = co_await whenAll(link_.env().reactor, std::move(reads));
  if (!pieces[0]) co_return fail(pieces[0].error());
  if (!pieces[1]) co_return fail(ofOriginal(pieces[1].error()));
  co_return std::pair(std::move(*pieces[0]), std::move(*pieces[1]));
}

// The original may be written at any time. The clone cannot, so the comparison uses the clone.
Task<Result<void>> ChunkCopy::share(ChunkId original, std::unordered_set<ChunkId>& checked,
                                    uint32_t pieceBytes, Step step) {
  auto cloned = co_await cloneFrom(original);
  if (!cloned && cloned.error().code == Errc::kStale)
    co_return fail(Errc::kNotFound, "its original was removed or replaced meanwhile");
  CO_TRY(cloned);
  to_.written = from_.written;
  auto stored = co_await storedRanges(link_, to_);
  CO_TRY(stored);
  const uint32_t end = std::max(end_, stored->end);
  for (uint32_t at = 0; at < end; at += pieceBytes) {
    const auto pieces = co_await readBoth(at, std::min(pieceBytes, end - at));
    CO_TRY(pieces);
    if (!haveSameBytes(pieces->first, pieces->second))
      co_return fail(Errc::kNotFound, "the comparison with its original found a difference");
    to_.written = to_.written || !haveSameBytes(pieces->first, {});
    CO_TRY(co_await step());
  }
  if (checked.contains(original)) co_return Result<void>{};
  if (auto whole = co_await checkAllMembers(link_, to_, step); !whole)
    co_return fail(ofOriginal(whole.error()));
  checked.insert(original);
  co_return Result<void>{};
}

Task<Result<void>> ChunkCopy::patch(const ChunkPiece& wanted, const ChunkPiece& present,
                                    uint32_t offset) {
  const size_t bytes = wanted.crcs.size() * kBlockSize;
  for (uint32_t from = 0, to = 0; from < bytes; from = to) {
    const BlockChange change = changeAt(wanted, present, from);
    while (to < bytes && changeAt(wanted, present, to) == change) to += kBlockSize;
    if (change == BlockChange::kWrite) CO_TRY(co_await writeRange(wanted, offset, from, to));
    if (change == BlockChange::kZero) CO_TRY(co_await zeroRange(offset + from, to - from));
  }
  co_return Result<void>{};
}

// As in share(), the comparison reads the clone, because `base` may be written meanwhile.
Task<Result<void>> ChunkCopy::cloneAndPatch(ChunkId base, uint32_t pieceBytes, Step step) {
  // If `base` is gone, all blocks differ.
  if (auto cloned = co_await cloneFrom(base); !cloned && cloned.error().code != Errc::kStale)
    co_return fail(cloned.error());
  auto stored = co_await storedRanges(link_, to_);
  CO_TRY(stored);
  const uint32_t end = std::max(end_, stored->end);
  for (uint32_t at = 0; at < end; at += pieceBytes) {
    const auto pieces = co_await readBoth(at, std::min(pieceBytes, end - at));
    CO_TRY(pieces);
    const auto& [wanted, present] = *pieces;
    if (!haveSameBytes(wanted, present)) {
      CO_TRY(co_await patch(wanted, present, at));
      CO_TRY(co_await verify(at, wanted.crcs));
    }
    to_.written = to_.written || !haveSameBytes(wanted, {});
    CO_TRY(co_await step());
  }
  co_return Result<void>{};
}

Task<Result<void>> ChunkCopy::derive(ChunkId base, std::unordered_set<ChunkId>& checked,
                                     uint32_t pieceBytes, Step step) {
  if (end_ == 0) co_return Result<void>{};
  auto done = co_await cloneAndPatch(base, pieceBytes, step);
  if (done && !checked.contains(base)) done = co_await checkAllMembers(link_, to_, step);
  if (!done && done.error().code == Errc::kCorrupt) {
    // If the damage is in the source, run() finds it again.
    CO_TRY(co_await zeroRange(0, kChunkSize));
    to_.written = false;
    done = co_await run(pieceBytes, step);
  }
  if (done) checked.insert(to_.id);
  co_return done;
}

}  // namespace cairn::tiering
