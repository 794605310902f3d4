// Copy-on-write for snapshots. A frozen chunk is first cloned to a spare in its placement group,
// where the OSDs share its blocks. The change goes to the spare, which replaces the frozen chunk at
// the next commit. If this client dies before that, the file keeps the frozen chunk and loses only
// unsynced data.
#include <algorithm>

#include "client/core/file.h"

namespace cairn::client {

Task<Result<ChunkAddr>> File::ownChunk(uint32_t index, SessionId session) {
  while (true) {
    auto chunk = co_await chunks_.make(index, session);
    CO_TRY(chunk);
    if (!chunk->frozen || shared()) co_return chunk;  // see enterShared()
    auto lock = co_await owning_.lock();
    auto frozen = co_await chunks_.find(index);
    CO_TRY(frozen);
    if (!*frozen || !(*frozen)->frozen) continue;  // another task has replaced it
    auto spare = co_await chunks_.makeSpare(index, session);
    CO_TRY(spare);
    if (!*spare) continue;  // the snapshot is gone
    CO_TRY(co_await copyChunk(**frozen, **spare, session));
    CO_TRY(stillIn(session));
    chunks_.replaced(index, **frozen, **spare);
    notePending();
  }
}

// Copies a whole chunk to an empty one. Sets `to.written` if the copy holds data.
Task<Result<void>> File::copyChunk(ChunkAddr from, ChunkAddr& to, SessionId session) {
  Result<void> done = fail(Errc::kNotSupported);
  if (core_.io.sameGroup(from, to))
    done = co_await core_.io.clone(from, to, 0, kChunkSize, session);
  const bool cloned = done.has_value();
  if (!done && done.error().code == Errc::kNotSupported)  // an older OSD
    done = co_await moveChunk(from, to, session);
  // Chunks are made ahead of the writer: nothing was stored in this one.
  if (!done && done.error().code == Errc::kStale && !from.written) co_return Result<void>{};
  if (!done && done.error().code == Errc::kStale)
    co_return fail(Errc::kCorrupt, "data was stored in chunk " + std::to_string(from.chunk.value) +
                                       ", and no OSD has it any more");
  CO_TRY(done);
  to.written = from.written;
  // moveChunk() does not create the copy if the source has been emptied.
  if (cloned && from.written && !core_.io.erasureCoded(to.pool)) co_return Result<void>{};
  to.written = false;
  auto extents = co_await core_.io.extents(to, 0, session, {});
  to.written = extents && !extents->data.empty();
  if (!extents && extents.error().code != Errc::kStale) co_return fail(extents.error());
  co_return Result<void>{};
}

// Copies by reading and writing through this client.
Task<Result<void>> File::moveChunk(ChunkAddr from, ChunkAddr to, SessionId session) {
  for (uint32_t at = 0; at < kChunkSize;) {
    auto extents = co_await core_.io.extents(from, at, session, {});
    CO_TRY(extents);
    for (auto [begin, length] : extents->data) {
      const uint64_t end = roundUp(uint64_t{begin} + length, kBlockSize);
      for (uint64_t next, offset = roundDown(begin, kBlockSize); offset < end; offset = next) {
        next = std::min(end, roundDown(offset, kPieceSize) + kPieceSize);
        const auto place = static_cast<uint32_t>(offset);
        auto bytes =
            co_await core_.io.read(from, place, static_cast<uint32_t>(next - offset), session, {});
        CO_TRY(bytes);
        std::vector<Buffer> parts;
        parts.push_back(std::move(*bytes));
        CO_TRY(co_await core_.io.write(to, place, std::move(parts), session));
      }
    }
    at = extents->end;
  }
  co_return Result<void>{};
}

}  // namespace cairn::client
