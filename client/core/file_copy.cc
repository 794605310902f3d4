#include "client/core/file_copy.h"

#include <fcntl.h>

#include <algorithm>
#include <cstring>

namespace cairn::client {

namespace {

// One call returns after this many bytes in total, or this many read and written, so that it can be
// interrupted. The caller continues with another call.
constexpr uint64_t kMaxCopied = kGiB;
constexpr uint64_t kMaxMoved = 128 * kMiB;
// Less is not worth the requests to the MDS and the OSDs.
constexpr uint64_t kMinCloned = 128 * kKiB;

// The bytes from `offset` to the end of its chunk.
uint64_t toChunkEnd(uint64_t offset) {
  return kChunkSize - offset % kChunkSize;
}

}  // namespace

// ---- The two files ----

Task<Result<std::vector<std::optional<ChunkAddr>>>> File::lookToClone(const Handle& handle,
                                                                      uint64_t from, uint64_t& to) {
  std::vector<std::optional<ChunkAddr>> chunks;
  auto use = co_await enter(LeaseMode::kRead);
  CO_TRY(use);
  CO_TRY(handle.usable());
  to = std::max(from, std::min(to, roundDown(size(), kBlockSize)));
  if (to - from < kMinCloned) {
    to = from;
    co_return chunks;
  }
  co_await drain(from, to);
  if (core_.stop.isSet()) co_return fail(Errc::kCanceled, "the mount has ended");
  for (uint32_t index = chunkOf(from); index <= chunkOf(to - 1); ++index) {
    auto chunk = co_await chunks_.find(index);
    CO_TRY(chunk);
    chunks.push_back(*chunk);
  }
  co_return chunks;
}

// Returns this file's chunk at `index` if `sources[0]` can be cloned to it, else none.
Task<Result<std::optional<ChunkAddr>>> File::cloneTarget(
    uint32_t index, std::span<const std::optional<ChunkAddr>> sources, SessionId session) {
  auto there = co_await chunks_.find(index);
  CO_TRY(there);
  // The chunk is in the source's group, and so is a spare that replaces it.
  if (*there && core_.io.sameGroup(*sources[0], **there)) {
    auto owned = co_await ownChunk(index, session);
    CO_TRY(owned);
    if (core_.io.sameGroup(*sources[0], *owned)) co_return *owned;
    co_return std::nullopt;
  }
  // A chunk without visible data may be replaced: the first chunk of a new file is allocated before
  // the source of the copy is known. A chunk with visible data stays in its group.
  const bool unseen = size() <= index * kChunkSize;
  if (*there && !unseen) co_return std::nullopt;
  // New chunks may overflow into another pool than the file's. Its last chunk shows where they go.
  const auto last = *there || index == 0 ? *there : chunks_.cached(index - 1);
  const PoolId target = last ? last->pool : pool();
  std::vector<ChunkId> near;
  for (const auto& source : sources) {
    // The id of another pool's chunk would select an arbitrary group, even one with a full OSD.
    if (!source || source->pool != target) break;
    // The MDS may know a smaller size, so only chunks past our end of file are past it for both.
    if (!near.empty() && !unseen) break;
    near.push_back(source->chunk);
  }
  if (near.empty()) co_return std::nullopt;
  auto made = co_await chunks_.makeNear(index, std::move(near), unseen, session);
  if (!made && unseen) doubtChange(made.error());
  CO_TRY(made);
  if (made->frozen || !core_.io.sameGroup(*sources[0], *made)) co_return std::nullopt;
  co_return *made;
}

// Marks the target as written after a clone, unless it is still empty. A source that is not marked
// has data only if its writer died. In an erasure-coded pool, parts may be copied instead of
// shared, and copied zeros are not stored.
Task<Result<void>> File::tookData(uint32_t index, ChunkAddr chunk, bool sourceWritten,
                                  SessionId session) {
  if (chunk.written) co_return Result<void>{};
  if (!sourceWritten || core_.io.erasureCoded(chunk.pool)) {
    auto extents = co_await core_.io.extents(chunk, 0, session, {});
    CO_TRY(extents);
    if (extents->data.empty()) co_return Result<void>{};
  }
  chunks_.wrote(index, chunk);
  co_return Result<void>{};
}

Task<Result<bool>> File::cloneFrom(Handle& handle, uint64_t offset, uint64_t length,
                                   std::span<const std::optional<ChunkAddr>> sources,
                                   bool clearSuid) {
  const uint64_t end = offset + length;
  CO_TRY(earlierError(handle, false));
  if (end > kMaxFileSize) co_return fail(Errc::kTooBig, "a file holds at most 2^50 bytes");
  auto use = co_await enter(LeaseMode::kWrite);
  CO_TRY(use);
  const SessionId session = core_.io.session();
  // A held chown decides whose quota the copy must fit.
  if (state_.server().ownerQuotas && holds()) CO_TRY(co_await sync(false));
  kernel_.show(length);
  // Exclusive, because a chunk may be replaced and must have no writes in progress.
  auto gate = co_await gate_.lock(0, 1, true);
  if (changeInDoubt()) CO_TRY(co_await resolveDoubt(session));
  CO_TRY(handle.usable());
  CO_TRY(allowsWrite(offset, {}));
  CO_TRY(co_await reserveQuota(end, session));
  CO_TRY(co_await clearPrivileges({.clearSuid = clearSuid, .dropCapability = true}, session));
  if (tailInTheWay(end)) CO_TRY(co_await cleanTail(session));
  CO_TRY(co_await uncount(session));
  holes_ = true;  // the source's holes are cloned too
  std::optional<ChunkAddr> target;
  if (sources[0]) {
    auto found = co_await cloneTarget(chunkOf(offset), sources, session);
    CO_TRY(found);
    if (!*found) co_return false;
    target = *found;
  }
  if (dirty_.touches(offset, end)) co_await drain(offset, end);  // older bytes go first
  noteWriter(handle);
  changedThrough({}, 0);  // unlike dateChange(), gets the mtime committed even if the clone stops
  CO_TRY(co_await announceChange(offset, session));
  if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
  CO_TRY(earlierError(handle, false));  // again, after the waits
  Result<void> done;
  {
    auto lock = co_await onDisk_.lock(offset, end, true);
    if (target) {
      done =
          co_await core_.io.clone(*sources[0], *target, static_cast<uint32_t>(offset % kChunkSize),
                                  static_cast<uint32_t>(length), session);
      changedOnDisk(offset, end);
      if (!done && done.error().code == Errc::kNotSupported) co_return false;  // an older OSD
      if (!done) (void)co_await zeroRefused(done.error().code, offset, end, session);
      if (done) done = co_await tookData(chunkOf(offset), *target, sources[0]->written, session);
    } else {
      done = co_await zeroLocked(offset, end, session);
    }
  }
  CO_TRY(stillIn(session));
  changedThrough(done, end);
  if (!done) pagesUntrue();
  CO_TRY(done);
  if ((handle.flags & (O_DIRECT | O_SYNC | O_DSYNC)) != 0)
    CO_TRY(co_await commitIn(session, true));
  else
    countUnsynced();
  co_return true;
}

// ---- Copying between the files ----

namespace {

// Clones as much as can be from the start of a range, a chunk at a time.
class Cloner {
 public:
  Cloner(Handle& in, Handle& out, bool clearSuid) : in_(in), out_(out), clearSuid_(clearSuid) {}

  // `done` counts the cloned bytes, also on failure. If it is 0 and lookAgain() is false, the
  // caller must read and write the start of the range.
  Task<Result<void>> clone(uint64_t from, uint64_t to, uint64_t length, uint64_t& done) {
    uint64_t end = from + length;
    lookAgain_ = false;
    auto chunks = co_await in_.file->lookToClone(in_, from, end);
    CO_TRY(chunks);
    const uint32_t first = chunkOf(from);
    for (auto& chunk : *chunks)
      if (chunk == empty_) chunk.reset();
    for (uint64_t at = from; at < end;) {
      const uint64_t n = std::min(end - at, toChunkEnd(at));
      if (n < kMinCloned) break;
      const std::span sources = std::span(*chunks).subspan(chunkOf(at) - first);
      auto cloned = co_await out_.file->cloneFrom(out_, to + done, n, sources, clearSuid_);
      if (!cloned && cloned.error().code == Errc::kStale && sources[0]) {
        // Either the source chunk was removed, and a new lookup finds another chunk or a hole; or
        // it still belongs to the file and was never written. For a lost chunk, fall back to
        // reading, which reports the error.
        in_.file->doubtChunk(chunkOf(at), *sources[0]);
        if (!sources[0]->written) empty_ = sources[0];
        lookAgain_ = ++stale_ < kMaxStale;
        break;
      }
      CO_TRY(cloned);
      if (!*cloned) break;
      stale_ = 0;
      done += n;
      at += n;
    }
    co_return Result<void>{};
  }
  [[nodiscard]] bool lookAgain() const { return lookAgain_; }

 private:
  Handle& in_;
  Handle& out_;
  const bool clearSuid_;
  std::optional<ChunkAddr> empty_;  // a source chunk that was never written
  int stale_ = 0;                   // in a row
  bool lookAgain_ = false;
};

bool isPieceOfZeros(std::span<const Buffer> parts) {
  uint64_t zeros = 0;
  for (const Buffer& part : parts) {
    const size_t n = part.size();
    if (n != 0 && (part.data()[0] != 0 || std::memcmp(part.data(), part.data() + 1, n - 1) != 0))
      return false;
    zeros += n;
  }
  return zeros == kPieceSize;
}

// Copies by reading and writing. Returns less than `length` at the end of the source, or if a part
// fails.
Task<Result<uint64_t>> moveBytes(Handle& in, uint64_t from, Handle& out, uint64_t to,
                                 uint64_t length, bool clearSuid) {
  auto parts = co_await in.file->read(in, from, static_cast<uint32_t>(length));
  CO_TRY(parts);
  if (to % kPieceSize == 0 && isPieceOfZeros(*parts)) {  // a sparse file stays sparse
    const std::optional<ChunkAddr> hole;
    CO_TRY(co_await out.file->cloneFrom(out, to, kPieceSize, std::span(&hole, 1), clearSuid));
    co_return kPieceSize;
  }
  uint64_t moved = 0;
  for (Buffer& part : *parts) {
    const size_t bytes = part.size();
    // Linux refuses an O_APPEND target, but the flag may have been cleared since the open.
    const Writing how{
        .clearSuid = clearSuid, .dropCapability = true, .flags = out.flags & ~O_APPEND};
    auto written = co_await out.file->write(out, to + moved, std::move(part), how);
    if (!written && moved == 0) co_return fail(std::move(written).error());
    if (!written) break;
    moved += bytes;
  }
  co_return moved;
}

}  // namespace

Task<Result<uint64_t>> copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                 std::shared_ptr<Handle> out, uint64_t outOffset, uint64_t length,
                                 bool clearSuid) {
  length = std::min(length, kMaxCopied);
  const bool alike = inOffset % kChunkSize == outOffset % kChunkSize;
  Cloner cloner(*in, *out, clearSuid);
  const uint64_t toldBefore = out->seen.byWrite;
  uint64_t copied = 0, moved = 0;
  uint64_t moveTo = 0;  // cloning is not tried again below this source offset
  while (copied < length && moved < kMaxMoved) {
    const uint64_t from = inOffset + copied, to = outOffset + copied;
    const uint64_t blocks = roundDown(length - copied, kBlockSize);
    if (alike && from % kBlockSize == 0 && from >= moveTo && blocks >= kMinCloned) {
      uint64_t cloned = 0;
      auto done = co_await cloner.clone(from, to, blocks, cloned);
      copied += cloned;
      if (!done && copied == 0) co_return fail(std::move(done).error());
      if (!done) break;
      if (cloned != 0 || cloner.lookAgain()) continue;
      moveTo = from + toChunkEnd(from);
    }
    // Copy one source piece at a time; read-ahead and write-behind run alongside. The first step
    // ends where cloning can begin.
    const uint64_t unit = alike && from % kBlockSize != 0 ? kBlockSize : kPieceSize;
    const uint64_t n = std::min(length - copied, unit - from % unit);
    auto step = co_await moveBytes(*in, from, *out, to, n, clearSuid);
    if (!step && copied == 0) co_return step;
    if (!step) break;
    copied += *step;
    moved += *step;
    if (*step < n) break;
  }
  // A short count hides the error of a background flush, so the next call must report it.
  out->seen.byWrite = std::max(toldBefore, out->seen.bySync);
  co_return copied;
}

}  // namespace cairn::client
