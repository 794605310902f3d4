// Operations for block devices: zeroing a range and listing data ranges, concurrently with writes.
#include <algorithm>

#include "client/core/file.h"

namespace cairn::client {

namespace {
constexpr size_t kMaxDataRanges = 1024;

uint32_t indexOf(uint64_t offset) {
  return static_cast<uint32_t>(offset / kChunkSize);
}
}  // namespace

Task<Result<void>> File::zeroPart(std::shared_ptr<File> self, uint64_t from, uint64_t to,
                                  SessionId session) {
  co_return co_await self->zeroStored(from, to, session);
}

// Like a direct write, holds gate_ shared and keeps the file's shape. Chunks are emptied, not
// removed, so the MDS takes part only if a snapshot holds them.
Task<Result<void>> File::zeroRange(Handle& handle, uint64_t offset, uint64_t length,
                                   bool keepSpace) {
  if (length == 0) co_return Result<void>{};
  auto use = co_await enter(LeaseMode::kWrite);
  CO_TRY(use);
  const SessionId session = core_.io.session();
  CO_TRY(co_await uncount(session));
  auto gate = co_await gate_.lock(0, 1, false);
  if (changeInDoubt()) CO_TRY(co_await resolveDoubt(session));
  const uint64_t end = offset + length;
  auto mixing =
      co_await mixing_.lock(offset / kBlockSize, roundUp(end, kBlockSize) / kBlockSize, true);
  CO_TRY(handle.usable());
  CO_TRY(protection().allowsChanging());
  CO_TRY(stillIn(session));
  if (end > size()) co_return fail(Errc::kInvalid, "beyond the end of the file");
  if (dirty_.touches(offset, end)) co_await drain(offset, end);
  holes_ = true;
  noteWriter(handle);
  dateChange();
  // A full pool may refuse to reserve the blocks again once they are freed, so overwrite them.
  if (keepSpace && core_.io.nearlyFull(pool()) && core_.io.storesZeros(pool())) {
    CO_TRY(co_await reserve(offset, end, session));
    for (uint64_t at = offset; at < end; at += kPieceSize) {
      Buffer zeros = core_.io.zeros(std::min<uint64_t>(kPieceSize, end - at));
      CO_TRY(co_await writeThrough(at, std::move(zeros), session));
    }
    co_return co_await commitIn(session, true);
  }
  std::vector<Task<Result<void>>> parts;
  for (uint64_t at = offset; at < end;) {
    const uint64_t next = std::min(end, roundDown(at, kChunkSize) + kChunkSize);
    parts.push_back(zeroPart(shared_from_this(), at, next, session));
    at = next;
  }
  Result<void> outcome;
  auto results = co_await whenAll(core_.env.reactor, std::move(parts));
  for (auto& r : results)
    if (!r && outcome) outcome = std::move(r);
  CO_TRY(stillIn(session));
  changedThrough(outcome, 0);
  CO_TRY(outcome);
  if (keepSpace) CO_TRY(co_await reserve(offset, end, session));
  // The copy of a frozen chunk becomes part of the file only with a commit.
  co_return co_await commitIn(session, true);
}

Task<Result<Filesystem::DataRanges>> File::dataRanges(uint64_t offset, uint64_t length) {
  while (true) {
    auto use = co_await enter(LeaseMode::kRead);
    CO_TRY(use);
    auto found = co_await rangesHeld(offset, offset + length, core_.io.session());
    if (!use->lost() && (found || !leaseWent(found.error()))) co_return found;
  }
}

Task<Result<Filesystem::DataRanges>> File::rangesHeld(uint64_t from, uint64_t to,
                                                      SessionId session) {
  if (dirty_.touches(from, to)) co_await drain(from, to);
  Filesystem::DataRanges out;
  const uint32_t chunks = indexOf(roundUp(to, kChunkSize));
  uint64_t at = from;
  int tries = 0;
  while (at < to && out.data.size() < kMaxDataRanges) {
    if (core_.stop.isSet()) co_return fail(Errc::kCanceled, "unmounting");
    auto index = co_await chunks_.firstFrom(indexOf(at), chunks);
    CO_TRY(index);
    if (!*index) {
      at = to;
      break;
    }
    const uint64_t base = uint64_t{**index} * kChunkSize;
    at = std::max(at, base);
    auto chunk = co_await chunks_.find(**index);
    CO_TRY(chunk);
    if (!*chunk) continue;  // removed meanwhile
    const auto inChunk = static_cast<uint32_t>(at - base);
    auto extents = co_await core_.io.extents(**chunk, inChunk, session, recalled());
    if (!extents && lookAgain(**index, **chunk, extents.error(), tries)) continue;
    // Report a lost chunk as data, so that a reader gets the error.
    if (!extents && extents.error().code == Errc::kCorrupt)
      extents = ChunkExtents{{{inChunk, kChunkSize - inChunk}}, kChunkSize};
    CO_TRY(extents);
    tries = 0;
    for (auto [start, length] : extents->data) {
      const uint64_t a = std::max(at, base + start), b = std::min(to, base + start + length);
      if (a >= b) continue;
      if (!out.data.empty() && out.data.back().second == a)
        out.data.back().second = b;
      else
        out.data.emplace_back(a, b);
    }
    at = std::min(to, base + extents->end);
  }
  out.end = std::min(at, to);
  co_return out;
}

}  // namespace cairn::client
