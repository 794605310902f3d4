// The shape of a file: size, holes, reserved space, and where data is.
#include <fcntl.h>
#include <linux/falloc.h>
#include <unistd.h>

#include <algorithm>

#include "client/core/file.h"
#include "common/logging/log.h"

namespace cairn::client {

// ---- Attributes and size ----

// Commits earlier writes first, so that their commit cannot override the times set here.
Task<Result<Attr>> File::setattr(AttrChange change) {
  if (!change.size) {
    // Stay outside the lease: the MDS may make us wait for clients that wait for our lease.
    CO_TRY(co_await sync(false));
    co_return co_await mutateAttr(std::move(change));
  }
  while (true) {
    auto use = co_await enter(LeaseMode::kWrite, Urgency::kHoldsPages);
    CO_TRY(use);
    const SessionId session = core_.io.session();
    auto gate = co_await gate_.lock(0, 1, true);
    if (changeInDoubt()) CO_TRY(co_await resolveDoubt(session));
    CO_TRY(protection().allowsChanging());
    CO_TRY(co_await sync(false));
    if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
    if (change.through) CO_TRY(change.through->usable());
    if (change.onlyGrows && *change.size < size())
      co_return fail(Errc::kBusy, "another program has enlarged it meanwhile");
    if (change.through && *change.size > size())
      CO_TRY(errors_.allowsExtending(change.through->seen));
    auto attr = co_await resize(change, session);
    if (attr && change.through && *change.size == 0) errors_.emptiedBy(change.through->seen);
    if (attr && uncounted()) {
      (void)co_await countHeld();  // on failure the file stays uncounted
      attr = this->attr();
    }
    // If the session was lost before the size changed, retry in the next session.
    if (attr || !leaseWent(attr.error())) co_return attr;
  }
}

Task<Result<Attr>> File::mutateAttr(AttrChange change, SessionId session) {
  auto attr = co_await core_.mds.setattr(ino_, change, session);
  if (!attr && change.size) doubtChange(attr.error());
  CO_TRY(attr);
  if (change.size) {
    state_.learnOwn(*attr);
    state_.resized();
    reservedSize_ = 0;
  } else {
    learn(*attr);
    if (change.uid || change.gid) reservedSize_ = 0;  // other quotas apply now
  }
  co_return this->attr();
}

// Requires: gate_ is held exclusively and nothing is pending, so the MDS knows the current size.
Task<Result<Attr>> File::resize(AttrChange change, SessionId session) {
  const uint64_t to = *change.size, before = state_.server().size;
  if (to > kMaxFileSize) co_return fail(Errc::kTooBig, "a file holds at most 2^50 bytes");
  CO_TRY(co_await reserveQuota(to, session));
  if (to > before && state_.server().tailUnclean) CO_TRY(co_await cleanTail(session));
  if (to == 0 && before == 0) CO_TRY(co_await unreserveEmpty(session));
  if (to != 0 && to == before && reservesPastEnd()) {
    // This can fail, for example if it must copy a chunk of a snapshot. The space then stays
    // reserved, and the truncation still succeeds.
    auto freed = co_await unreserveTail(session);
    if (!freed && (freed.error().code == Errc::kCanceled || leaseWent(freed.error())))
      co_return fail(freed.error());
  }
  auto attr = co_await mutateAttr(std::move(change), session);
  CO_TRY(attr);
  if (to == 0) errors_.emptied();
  if (to < before) chunks_.truncated(chunkOf(roundUp(to, kChunkSize)));
  changedOnDisk(std::min(to, before), UINT64_MAX);
  if (to < before && state_.server().tailUnclean) {
    auto cleaned = co_await cleanTailEarly(session);  // on failure tailUnclean stays set
    if (!cleaned && cleaned.error().code == Errc::kCanceled) co_return fail(cleaned.error());
  }
  co_return this->attr();
}

// Cleaning could wait until the file is extended, but it frees space. It must not hold up a recall
// while the OSD is out of reach. Once the zeroing is sent, it is too late to give way: the request
// could still land after another mount's write.
Task<Result<void>> File::cleanTailEarly(SessionId session) {
  if (const uint64_t end = state_.server().size; end % kChunkSize != 0) {
    auto last = co_await chunks_.find(chunkOf(end));
    CO_TRY(last);
    if (*last) CO_TRY(co_await core_.io.awaitPrimary(**last, session, recalled()));
  }
  co_return co_await cleanTail(session);
}

Task<Result<void>> File::extendTo(uint64_t size, SessionId session, Caller caller) {
  if (size <= state_.server().size) co_return Result<void>{};
  AttrChange change;
  change.size = size;
  change.caller = std::move(caller);
  CO_TRY(co_await resize(std::move(change), session));
  co_return Result<void>{};
}

// ---- fallocate(2) ----

constexpr uint64_t kReserveStep = 16 * kChunkSize;

// A reservation that cannot fit would fill the pool, and so empty the trash, before it failed. Like
// a write into a full pool, this waits while the space of deleted files is coming back.
Task<Result<void>> File::checkMayFit(uint64_t length) {
  constexpr Duration kPatience = 5s;
  if (length <= kChunkSize) co_return Result<void>{};
  TimePoint deadline;
  uint64_t most = 0;
  do {
    if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
    auto room = co_await core_.mds.statfs(ino_);
    CO_TRY(room);
    if (room->roomIfPurged == 0 || length <= room->roomIfPurged) co_return Result<void>{};
    CO_TRY(co_await enter(LeaseMode::kWrite));  // makes the count of chunks current
    if (length <= room->roomIfPurged + state_.server().chunkCount * kChunkSize)
      co_return Result<void>{};
    if (room->roomIfPurged > most) deadline = core_.env.reactor.now() + kPatience;
    most = std::max(most, room->roomIfPurged);
    if (core_.env.reactor.now() >= deadline) break;
  } while (!co_await core_.stop.waitFor(250ms));
  co_return fail(Errc::kNoSpace, "the pool has too little room, even without the trash");
}

Task<Result<void>> File::fallocate(Handle& handle, int mode, uint64_t offset, uint64_t length,
                                   bool clearSuid) {
  const bool keepSize = (mode & FALLOC_FL_KEEP_SIZE) != 0;
  const int what = mode & ~FALLOC_FL_KEEP_SIZE;
  if (what != 0 && what != FALLOC_FL_ZERO_RANGE && what != FALLOC_FL_PUNCH_HOLE)
    co_return fail(Errc::kNotSupported, "this mode of fallocate is not supported");
  if (what == FALLOC_FL_PUNCH_HOLE && !keepSize)
    co_return fail(Errc::kNotSupported, "FALLOC_FL_PUNCH_HOLE requires FALLOC_FL_KEEP_SIZE");
  if (length == 0) co_return fail(Errc::kInvalid, "the length to allocate is zero");
  if (length > kMaxFileSize || offset > kMaxFileSize - length)
    co_return fail(Errc::kTooBig, "a file holds at most 2^50 bytes");
  const uint64_t end = offset + length;
  if (what != FALLOC_FL_PUNCH_HOLE) CO_TRY(co_await checkMayFit(length));

  // Reserving terabytes takes minutes, so other requests get the lease and gate_ between steps.
  SessionId session;
  for (uint64_t at = offset, next = 0; at < end; at = next) {
    next = std::min(end, roundDown(at, kReserveStep) + kReserveStep);
    auto use = co_await enter(LeaseMode::kWrite);
    CO_TRY(use);
    if (at == offset) session = core_.io.session();
    CO_TRY(stillIn(session));  // a new session would remove the chunks past the end of the file
    auto gate = co_await gate_.lock(0, 1, true);
    if (changeInDoubt()) CO_TRY(co_await resolveDoubt(session));
    CO_TRY(handle.usable());
    CO_TRY(what == 0 ? protection().allowsAdding() : protection().allowsChanging());
    CO_TRY(co_await sync(false));
    if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
    if (what != FALLOC_FL_PUNCH_HOLE) CO_TRY(co_await reserveQuota(end, session));
    CO_TRY(co_await clearPrivileges({.clearSuid = clearSuid, .dropCapability = true}, session));
    CO_TRY(co_await uncount(session));
    holes_ = true;
    if (keepSize && what != FALLOC_FL_PUNCH_HOLE) allocatedEnd_ = std::max(allocatedEnd_, next);
    if (what != 0 && at == offset) {
      // Only this step changes data. The audit trail records growth as a truncation.
      if (offset < state_.server().size) noteWriter(handle);
      CO_TRY(co_await punch(offset, end, session));
    }
    if (what == FALLOC_FL_PUNCH_HOLE) break;
    // Clean before reserving, because cleaning removes the chunks past the end of the file.
    if (tailInTheWay(end)) CO_TRY(co_await cleanTail(session));
    const auto reserved = co_await reserve(at, next, session);
    if (!reserved && reserved.error().code == Errc::kNoSpace)
      if (auto freed = co_await unreserve(offset, next, session); !freed)
        core_.env.log.warning("a failed fallocate keeps its space until the file is removed",
                              {{"inode", ino_.value}, {"reason", freed.error().text()}});
    CO_TRY(reserved);
    if (chunks_.anyReplaced()) CO_TRY(co_await commitIn(session, true));
    if ((keepSize || next != end) && next > size())
      CO_TRY(co_await commitOnly({.ino = ino_, .allocatedEnd = next}, session));
    // Also extend before the lease goes: another writer would remove the chunks past the end.
    if (keepSize || (next != end && !core_.leases.givingUp(ino_))) continue;
    // See FuseEdge::settleAllocation. It is too slow for a file that only this mount writes.
    const bool risksZeros =
        writtenElsewhere_ && mapped() && next > size() && size() % pageBytes() != 0;
    CO_TRY(co_await extendTo(next, session, handle.opener));
    if (risksZeros) kernel_.grewUnseen();
  }
  co_return Result<void>{};
}

// gate_ is held exclusively and nothing is dirty in the range. Bytes of [from, to) read as zeros
// afterwards.
Task<Result<void>> File::punch(uint64_t from, uint64_t to, SessionId session) {
  if (from >= state_.server().size) co_return Result<void>{};
  dateChange();
  auto done = co_await punchStored(from, to, session);
  CO_TRY(stillIn(session));
  changedThrough(done, 0);
  // The kernel drops the pages only on success. After a timeout, endDoubt() drops them.
  if (!done && !changeInDoubt()) pagesUntrue();
  CO_TRY(done);
  co_return co_await commitIn(session, false);
}

Task<Result<void>> File::punchStored(uint64_t from, uint64_t to, SessionId session) {
  const uint64_t size = state_.server().size;
  // If the hole covers all of the file's bytes in the last chunk, remove that chunk too.
  if (to >= size) to = roundUp(size, kChunkSize);
  const uint64_t firstWhole = roundUp(from, kChunkSize), endWhole = roundDown(to, kChunkSize);
  if (firstWhole < endWhole) {
    CO_TRY(co_await zeroStored(from, firstWhole, session));
    CO_TRY(co_await removeWhole(chunkOf(firstWhole), chunkOf(endWhole - firstWhole), session));
    CO_TRY(co_await zeroStored(endWhole, to, session));
  } else {
    CO_TRY(co_await zeroStored(from, std::min(firstWhole, to), session));
    if (firstWhole < to) CO_TRY(co_await zeroStored(firstWhole, to, session));
  }
  co_return Result<void>{};
}

// Zeroes a range inside one chunk.
Task<Result<void>> File::zeroStored(uint64_t from, uint64_t to, SessionId session) {
  if (from >= to) co_return Result<void>{};
  auto lock = co_await onDisk_.lock(from, to, true);
  co_return co_await zeroLocked(from, to, session);
}

// The same. Requires: the range is locked in onDisk_.
Task<Result<void>> File::zeroLocked(uint64_t from, uint64_t to, SessionId session) {
  CO_TRY(co_await announceChange(from, session));
  for (int tries = 0;;) {
    auto chunk = co_await chunks_.find(chunkOf(from));
    CO_TRY(chunk);
    if (!*chunk) co_return Result<void>{};
    if ((*chunk)->frozen) {
      auto owned = co_await ownChunk(chunkOf(from), session);
      CO_TRY(owned);
      *chunk = *owned;
    }
    auto zeroed = co_await core_.io.zero(**chunk, static_cast<uint32_t>(from % kChunkSize),
                                         static_cast<uint32_t>(to - from), session);
    changedOnDisk(from, to);
    if (zeroed || !lookAgain(chunkOf(from), **chunk, zeroed.error(), tries)) co_return zeroed;
  }
}

// Call after a change of [from, to) has failed with `why`. If it found too little room, a part may
// be stored past the end of the file. Zeroes that part, so that it does not appear when the file
// grows. Requires: the range is locked in onDisk_.
Task<Result<void>> File::zeroRefused(Errc why, uint64_t from, uint64_t to, SessionId session) {
  // Under a shared lease, the end is not known.
  if (why != Errc::kNoSpace || shared()) co_return Result<void>{};
  for (uint64_t at = std::max(from, state_.size(0)); at < to;) {
    const uint64_t next = std::min(to, roundDown(at, kChunkSize) + kChunkSize);
    // A chunk whose last block is shared may have no room, while the next one took its part.
    auto zeroed = co_await zeroLocked(at, next, session);
    if (!zeroed && zeroed.error().code != Errc::kNoSpace) co_return zeroed;
    at = next;
  }
  co_return Result<void>{};
}

Task<Result<void>> File::removeWhole(uint32_t first, uint32_t count, SessionId session) {
  while (count != 0) {
    uint32_t n = std::min(count, kMaxChunksPerCall);
    auto attr = co_await core_.mds.removeChunks(ino_, first, n, session);
    if (!attr) doubtChange(attr.error());
    CO_TRY(attr);
    state_.learnOwn(*attr);
    chunks_.removed(first, n);
    changedOnDisk(first * kChunkSize, (uint64_t{first} + n) * kChunkSize);
    first += n;
    count -= n;
  }
  co_return Result<void>{};
}

// Reserves space for [from, to), so that later writes there do not run out of it. Works on a few
// chunks at a time, to notice a lack of space before the MDS has allocated all chunks.
Task<Result<void>> File::reserve(uint64_t from, uint64_t to, SessionId session) {
  for (uint64_t step = from; step < to; step = roundDown(step, kReserveStep) + kReserveStep) {
    const uint64_t end = std::min(to, roundDown(step, kReserveStep) + kReserveStep);
    const uint32_t first = chunkOf(step), count = chunkOf(end - 1) - first + 1;
    CO_TRY(co_await chunks_.makeRange(first, count, session));
    int tries = 0;
    for (uint64_t at = step; at < end;) {
      uint64_t next = std::min(end, roundDown(at, kChunkSize) + kChunkSize);
      auto chunk = co_await ownChunk(chunkOf(at), session);
      CO_TRY(chunk);
      auto lock = co_await onDisk_.lock(at, next, true);
      auto done = co_await core_.io.allocate(*chunk, static_cast<uint32_t>(at % kChunkSize),
                                             static_cast<uint32_t>(next - at), session);
      if (!done && lookAgain(chunkOf(at), *chunk, done.error(), tries)) continue;
      CO_TRY(done);
      tries = 0;
      at = next;
    }
  }
  co_return Result<void>{};
}

// Frees the part of [from, to) that lies past the end of the file, up to the end of the last chunk.
// Otherwise a failed fallocate(2) would leave the pool full, and no file would show the cause.
Task<Result<void>> File::unreserve(uint64_t from, uint64_t to, SessionId session) {
  from = roundUp(std::max(from, state_.server().size), kBlockSize);
  if (from >= to) co_return Result<void>{};
  const uint64_t firstWhole = roundUp(from, kChunkSize);
  CO_TRY(co_await removeWhole(chunkOf(firstWhole), chunkOf(roundUp(to, kChunkSize) - firstWhole),
                              session));
  co_return co_await unreserveRest(from, roundUp(to, kChunkSize), session);
}

// Frees the rest of the chunk at `from`, and tells the MDS that [from, to) is free. If that chunk
// needs a copy and there is no room, the quota must still stop counting the later chunks.
// Requires: those chunks are removed.
Task<Result<void>> File::unreserveRest(uint64_t from, uint64_t to, SessionId session) {
  const uint64_t firstWhole = roundUp(from, kChunkSize);
  auto zeroed = co_await zeroStored(roundUp(from, kBlockSize), firstWhole, session);
  if (!zeroed && zeroed.error().code != Errc::kNoSpace) co_return zeroed;
  if (chunks_.anyReplaced()) CO_TRY(co_await commitIn(session, true));
  CO_TRY(co_await commitOnly({.ino = ino_, .freedFrom = zeroed ? from : firstWhole, .freedTo = to},
                             session));
  co_return zeroed;
}

// Reserved chunks are searched only up to 256 GiB past the end: each 64 GiB costs a request.
constexpr uint32_t kSearchedPastEnd = 4 * kMaxChunksPerCall;

// The MDS removes chunks only if the size shrinks, but an empty file can have reserved space.
Task<Result<void>> File::unreserveEmpty(SessionId session) {
  if (!holes_ && state_.server().chunkCount == 0) co_return Result<void>{};
  auto first = co_await chunks_.firstFrom(0, kSearchedPastEnd);
  CO_TRY(first);
  if (*first) CO_TRY(co_await removeWhole(**first, kSearchedPastEnd - **first, session));
  co_return Result<void>{};
}

bool File::reservesPastEnd() const {
  const ServerAttr& a = state_.server();
  return allocatedEnd_ > a.size || a.chunkCount * kChunkSize > roundUp(a.size, kChunkSize) ||
         a.blocks.value_or(0) * kBlockSize > roundUp(a.size, kBlockSize);
}

// RocksDB reserves 70 MiB for a log. It frees the unused part by truncating the log to its size.
Task<Result<void>> File::unreserveTail(SessionId session) {
  const uint64_t from = state_.server().size, firstWhole = roundUp(from, kChunkSize);
  const uint64_t to = std::min(firstWhole + kSearchedPastEnd * kChunkSize, kMaxFileSize);
  for (uint32_t index = chunkOf(firstWhole); index < chunkOf(to);) {
    auto next = co_await chunks_.firstFrom(index, chunkOf(to));
    CO_TRY(next);
    if (!*next) break;
    index = std::min(**next + kMaxChunksPerCall, chunkOf(to));
    CO_TRY(co_await removeWhole(**next, index - **next, session));
  }
  CO_TRY(co_await unreserveRest(from, to, session));
  allocatedEnd_ = 0;
  co_return Result<void>{};
}

// ---- st_blocks ----

namespace {
// A larger file stays uncounted: it shows the blocks that it would have without holes.
constexpr uint32_t kMaxCounted = 4096;
constexpr size_t kCountedAtOnce = 32;
}  // namespace

bool File::uncounted() const {
  const ServerAttr& a = state_.server();
  return (holes_ || a.sparse) && !a.blocks && a.chunkCount != 0 && !counting_;
}

Task<void> File::countBlocks() {
  if (!uncounted() || learnedShared_) co_return;  // a count would interrupt the other writers
  // Do not wait for the lease here: its holder may be unable to return it before this close
  // completes.
  if (auto use = tryEnter(LeaseMode::kWrite, Urgency::kCanWait))
    (void)co_await countHeld();
  else
    countInBackground();
}

void File::countInBackground() {
  if (!uncounted() || learnedShared_ || state_.server().nlink == 0) return;
  if (!state_.wroteLast()) return;  // the request would only interrupt the file's writer
  ++core_.backgroundCounts;
  core_.allCounted.reset();
  core_.scope.spawn(countLater(shared_from_this()));
}

Task<void> File::countLater(std::shared_ptr<File> self) {
  if (auto use = co_await self->enter(LeaseMode::kWrite); use && self->uncounted())
    (void)co_await self->countHeld();
  if (--self->core_.backgroundCounts == 0) self->core_.allCounted.set();
}

// Requires: the write lease. If a concurrent change on this mount is committed after the count, the
// file becomes uncounted again. If it is committed before, the count is discarded.
Task<Result<void>> File::countHeld() {
  const SessionId session = core_.io.session();
  const uint64_t version = state_.server().changeVersion;
  const uint32_t end = chunkOf(roundUp(state_.server().size, kChunkSize));
  if (end > kMaxCounted || pending()) co_return Result<void>{};
  counting_ = true;
  const auto givesUp = [this, deadline = core_.env.reactor.now() + kCountPatience] {
    return core_.leases.givingUp(ino_) || core_.env.reactor.now() >= deadline;
  };
  uint64_t blocks = 0;
  Result<void> outcome;
  for (uint32_t index = 0; index < end && outcome;) {
    std::vector<Task<Result<uint64_t>>> counts;
    while (index < end && counts.size() < kCountedAtOnce) {
      auto next = co_await chunks_.firstFrom(index, end);
      if (!next) outcome = fail(next.error());
      if (!next || !*next) {
        index = end;
        break;
      }
      auto chunk = co_await chunks_.find(**next);
      if (!chunk) outcome = fail(chunk.error());
      if (chunk && *chunk) counts.push_back(core_.io.storedBlocks(**chunk, session, givesUp));
      index = **next + 1;
    }
    auto results = co_await whenAll(core_.env.reactor, std::move(counts));
    for (auto& count : results) {
      if (count)
        blocks += *count;
      else
        outcome = fail(count.error());
    }
  }
  counting_ = false;
  CO_TRY(outcome);
  auto lock = co_await committing_.lock();
  if (pending() || state_.server().changeVersion != version) co_return Result<void>{};
  auto attr = co_await core_.mds.commitWrite({.ino = ino_, .blocks = blocks}, session);
  CO_TRY(stillIn(session));
  CO_TRY(attr);
  state_.learnOwn(*attr);
  holes_ = false;
  kernel_.attrsUntrue();
  co_return Result<void>{};
}

// ---- lseek(2) ----

// kNoAttribute stands for ENXIO. The end of the file is a hole.
Task<Result<uint64_t>> File::seek(uint64_t offset, int whence) {
  if (whence != SEEK_DATA && whence != SEEK_HOLE)
    co_return fail(Errc::kInvalid, "seek supports only SEEK_DATA and SEEK_HOLE");
  const bool data = whence == SEEK_DATA;
  // The kernel does not write back dirty mapped pages before an lseek request.
  if (mapped()) co_await core_.dropPages(ino_);
  while (true) {
    auto use = co_await enter(LeaseMode::kRead);
    CO_TRY(use);
    auto found = co_await seekHeld(offset, data, core_.io.session());
    if (!use->lost() && (found || !leaseWent(found.error()))) co_return found;
  }
}

Task<Result<uint64_t>> File::seekHeld(uint64_t offset, bool data, SessionId session) {
  co_await drain(0, UINT64_MAX);
  const uint64_t size = this->size();
  if (offset >= size) co_return fail(Errc::kNoAttribute, "beyond the end of the file");
  const uint32_t chunks = chunkOf(roundUp(size, kChunkSize));
  uint64_t at = offset;
  int tries = 0;
  while (at < size) {
    if (core_.stop.isSet()) co_return fail(Errc::kCanceled, "unmounting");
    auto index = co_await chunks_.firstFrom(chunkOf(at), chunks);
    CO_TRY(index);
    const uint64_t base = *index ? uint64_t{**index} * kChunkSize : size;
    if (base > at) {
      if (!data) co_return at;
      at = base;
      continue;
    }
    auto chunk = co_await chunks_.find(**index);
    CO_TRY(chunk);
    if (!*chunk) continue;  // another client removed it meanwhile
    const auto inChunk = static_cast<uint32_t>(at - base);
    auto extents = co_await core_.io.extents(**chunk, inChunk, session, recalled());
    if (!extents && lookAgain(**index, **chunk, extents.error(), tries)) continue;
    // Report a lost chunk as data, so that a reader gets the error.
    if (!extents && extents.error().code == Errc::kCorrupt)
      extents = ChunkExtents{{{inChunk, kChunkSize - inChunk}}, kChunkSize};
    CO_TRY(extents);
    tries = 0;
    for (auto [from, length] : extents->data) {
      const uint64_t a = std::max(at, base + from), b = base + from + length;
      if (b <= at) continue;
      if (data) {
        if (a < size) co_return a;
        co_return fail(Errc::kNoAttribute, "no more data");
      }
      if (a > at) co_return std::min(at, size);
      at = b;
    }
    const uint64_t end = base + extents->end;
    if (at < end) {
      if (!data) co_return std::min(at, size);
      at = end;
    }
  }
  if (data) co_return fail(Errc::kNoAttribute, "no more data");
  co_return size;
}

}  // namespace cairn::client
