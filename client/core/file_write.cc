// Writing: into the dirty map, or through to the OSDs.
// The new size is committed to the MDS by File::commit in file.cc.
#include <fcntl.h>

#include <algorithm>

#include "client/core/page_request.h"

namespace cairn::client {

namespace {
// If the file's mtime differs from the present by this much, an overwrite commits a new one first,
// even under the same lease. Reads can keep a lease for hours, and programs can set the mtime back.
constexpr int64_t kFreshNs = 10'000'000'000;
// Far longer than the kernel needs to drop the pages of one write.
constexpr Duration kDropPatience = 1s;

bool goesThrough(int flags) {
  return (flags & (O_DIRECT | O_SYNC | O_DSYNC)) != 0;
}

Result<void> checkEnd(uint64_t offset, uint64_t length) {
  if (length > kMaxFileSize || offset > kMaxFileSize - length)
    return fail(Errc::kTooBig, "a file holds at most 2^50 bytes");
  return {};
}

Task<void> runUnder(LeaseTable::Use use, Task<void> task, std::shared_ptr<Event> done) {
  co_await std::move(task);
  use = {};
  done->set();
}
}  // namespace

Task<Result<void>> File::write(Handle& handle, uint64_t offset, Buffer data, Writing how) {
  const bool continues =
      how.maybePart && std::exchange(handle.partEnd, offset + data.size()) == offset;
  // Do not fail the write-back of a mapping with an earlier error: no application would see it, and
  // data stored after the loss would be lost too. msync(2) and close(2) also take this path.
  if (!how.fromMapping) CO_TRY(earlierError(handle, continues));
  if (data.empty()) co_return Result<void>{};
  // The kernel may write back mapped pages through any open file, so ignore its flags.
  const int flags = how.fromMapping ? 0 : how.flags.value_or(handle.flags);
  const bool append = (flags & O_APPEND) != 0, through = goesThrough(flags);
  Urgency urgency = Urgency::kCanWait;
  KernelFiles::PageWait pages;
  if (how.fromMapping || how.intoPages) {
    urgency = how.fromMapping ? Urgency::kFromMapping : Urgency::kLocksPages;
    pages = {roundDown(offset, pageBytes()), roundUp(offset + data.size(), pageBytes()), true};
  }
  PageRequest request(kernel_, pages);
  const uint64_t lossesBefore = kernel_.losses();
  // Wait for memory before entering the lease; a flush of any file frees some.
  if (!through)
    CO_TRY(
        co_await core_.budget.admit(core_.stop, [&] { return passesFullBuffer(how.fromMapping); }));
  if (how.fromMapping) CO_TRY(checkMapping(handle, lossesBefore));
  const bool shares = mayShare(flags, how) && checkEnd(offset, data.size());
  auto use = co_await (shares ? enterShared(offset, offset + data.size(), urgency, &request)
                              : enter(LeaseMode::kWrite, urgency, &request));
  if (!use) co_return fail(refusedInDoubt(how, use.error()));
  const SessionId accepted = core_.io.session();
  CO_TRY(allowsWrite(append ? size() : offset, how));  // a refused write must clear no privileges
  // Waiting write-back of a mapping would fill the kernel's queue, and so hold up all read-ahead.
  if (!through && !how.fromMapping) {
    if (core_.throttle.active()) co_await core_.throttle.roomToBuffer(ino_);
    co_await awaitAllowance();
  }
  if (how.clearSuid || how.dropCapability) CO_TRY(co_await clearPrivileges(how, accepted));
  // A chmod that protects these bytes must be durable before them.
  if (!how.fromMapping && holds()) CO_TRY(co_await sync(false));
  CO_TRY(co_await uncount(accepted));
  // Write-back of a mapping adds no page: its page was cached before, and may be being dropped.
  if (!how.fromMapping) kernel_.show(data.size());
  // Two appends must not both start at the same end.
  AsyncMutex::Guard appending;
  if (append) appending = co_await appending_.lock();
  auto gate = co_await gate_.lock(0, 1, false);
  if (changeInDoubt()) {
    auto resolved = co_await resolveDoubt(accepted);
    if (!resolved) co_return fail(refusedInDoubt(how, resolved.error()));
  }
  RangeLock::Guard mixing;
  const uint64_t asked = offset;
  while (true) {
    if (append) offset = size();
    CO_TRY(checkEnd(offset, data.size()));
    const uint64_t end = offset + data.size();
    if (end > how.endAtMost) co_return fail(Errc::kTooBig, "the write exceeds its size limit");
    if (!how.fromMapping && needsQuota(end)) {
      CO_TRY(co_await reserveQuota(end, accepted));
      continue;
    }
    if (tailInTheWay(end)) {
      CO_TRY(co_await cleanTail(accepted));
      continue;
    }
    mixing =
        co_await mixing_.lock(offset / kBlockSize, roundUp(end, kBlockSize) / kBlockSize, true);
    // Other operations may have written or truncated the file meanwhile.
    if ((!append || offset == size()) && !tailInTheWay(end)) break;
    mixing.unlock();
  }
  if (how.fromMapping) CO_TRY(checkMapping(handle, lossesBefore));
  CO_TRY(handle.usable());
  CO_TRY(allowsWrite(offset, how));
  if (how.lock) CO_TRY(how.lock->usable());
  if (how.timeline && how.timeline != core_.timeline)
    co_return fail(Errc::kStale, "the metadata was restored; try again");
  CO_TRY(stillIn(accepted));
  // Earlier writes may have been lost during the waits. This one would then follow a hole.
  if (!how.fromMapping) CO_TRY(earlierError(handle, continues));
  // If the caller was killed during a wait, the write must not overwrite newer data.
  if (!how.fromMapping && co_await unwanted())
    co_return fail(Errc::kCanceled, "the calling process was killed");
  if (how.fromMapping) {
    // A mapping cannot extend the file, but the kernel's size may be stale.
    if (size() <= offset) co_return Result<void>{};
    data = data.slice(0, std::min<uint64_t>(data.size(), size() - offset));
    kernel_.mendWriteBack(offset, data.bytes());
  }
  // The MDS does not mark a file as sparse if its only holes are whole chunks. A write into such a
  // hole makes a chunk that has holes.
  const bool lacksChunks = state_.server().chunkCount * kChunkSize < state_.server().size;
  if (lacksChunks || roundDown(offset, kBlockSize) > roundUp(size(), kBlockSize)) holes_ = true;
  if (how.intoPages && offset != asked) {
    // O_APPEND was set by fcntl(2), and the kernel cached the bytes at its stale end of file.
    request.misplaced();
    kernel_.grewUnseen();
  }
  // A chunk that was moved lies in another pool than new ones.
  const auto chunk = chunks_.cached(chunkOf(offset));
  const PoolId target = chunk ? chunk->pool : pool();
  const bool scarce = !through && !how.fromMapping && core_.io.nearlyFull(target);
  if (scarce) {
    // Flush data that was buffered while there was space, before newer writes use that space up.
    core_.onScarceRoom(target);
    co_await drain(0, UINT64_MAX);
    CO_TRY(earlierError(handle, continues));
  }
  noteWriter(handle);
  if (!how.fromMapping) ErrorSeq::wroteAgain(handle.seen);
  if (through || scarce || (!how.fromMapping && core_.budget.stalled())) {
    CO_TRY(co_await writeThrough(offset, data, accepted));
    if (append && !how.intoPages) protectAppend(handle, asked, offset, data.bytes());
    // Without O_SYNC the size may follow later.
    if (through) co_return co_await commitIn(accepted, true);
    countUnsynced();
    co_return Result<void>{};
  }
  countUnsynced();
  dirty_.write(offset, data.bytes());
  if (append && !how.intoPages) protectAppend(handle, asked, offset, data.bytes());
  dateChange();
  notePending();
  kick();
  co_return Result<void>{};
}

// The kernel serves no data from a page that the write has filled only in part.
Task<void> File::dropWritten(uint64_t from, uint64_t to) {
  from = roundUp(from, pageBytes());
  to = roundDown(to, pageBytes());
  if (from >= to || !core_.kernel.onUnkeptWrite) co_return;
  auto drop = core_.kernel.onUnkeptWrite(ino_, from, to);
  if (!core_.leases.dropping(ino_)) co_return co_await std::move(drop);
  // A mapping can store into the pages until they are gone, so the recall must wait for that. The
  // write cannot always: the recall's drop may hold the last thread, and wait for the write's page.
  auto use = core_.leases.tryUse(ino_, LeaseMode::kShared, Urgency::kFromMapping);
  const auto done = std::make_shared<Event>(core_.env.reactor);
  core_.scope.spawn(runUnder(std::move(use), std::move(drop), done));
  co_await done->waitFor(kDropPatience);
}

// Keeps the write-back of a mapped page from zeroing the bytes (KernelFiles::guardedAppend).
// A guard is costly, so a log that is merely opened with "a+" gets none.
void File::protectAppend(const Handle& handle, uint64_t asked, uint64_t offset, Bytes data) {
  if (offset != asked) kernel_.grewUnseen();  // the kernel computes its new size from `asked`
  const bool onlyThisMaps = mappable == 1 && (handle.flags & O_ACCMODE) == O_RDWR;
  if (mapped() && (!onlyThisMaps || handle.filledPages || kernel_.endCached()))
    kernel_.guardAppend(offset, data);
  else
    kernel_.appendedUnguarded();
}

void File::noteWriter(Handle& handle) {
  lastWriter_ = handle.opener.pid;
  // Once in each session: a watcher forgets the writers of a session that has ended.
  const uint64_t session = core_.leases.session();
  if (std::exchange(handle.wroteIn, session) != session && handle.opener != Caller())
    writers_.push_back(handle.opener);
}

// If a later part of a write(2) fails, the program gets a short count, and writes the rest again.
// That second attempt must fail too, or the program never sees the error.
Result<void> File::earlierError(Handle& handle, bool continues) {
  ErrorSeq::Seen seen = handle.seen;
  auto error = errors_.atWrite(seen);
  if (!error) return {};
  handle.partEnd.reset();
  if (!continues) {
    handle.seen = seen;
    core_.warnings.told(handle.opener.pid, ino_);
  }
  return fail(std::move(*error));
}

Result<void> File::stillIn(SessionId accepted) const {
  if (accepted == core_.io.session()) return {};
  return fail(Errc::kIo, "the session expired: unflushed data is lost");
}

void File::dateChange() {
  // Expiry, lifecycle rules and tiering would take a file with an early mtime for an old one.
  constexpr int64_t kMostBehindNs = 60'000'000'000;
  const int64_t here = core_.env.reactor.wallNow(), there = core_.mdsTimeNs();
  const int64_t nowNs = there - here > kMostBehindNs ? there : here;
  // Under a shared lease, the MDS keeps the mtime of the writer whose clock is ahead.
  const bool future = !shared() && state_.mtimeNs() >= nowNs + kFreshNs;
  if (future || state_.mtimeNs() <= nowNs - kFreshNs) freshUnder_ = 0;
  state_.wrote(nowNs);
}

void File::changedThrough(const Result<void>& outcome, uint64_t end) {
  state_.stored(outcome ? end : 0);
  dateChange();
  notePending();
}

// Rejects mapped pages that were dirtied under a lost write lease: other clients may have changed
// the file since. Also rejects pages that arrive through a handle whose locks were lost. The kernel
// picks any handle with a mapping, so the stores may be those of another handle.
Result<void> File::checkMapping(const Handle& handle, uint64_t lossesBefore) {
  const bool leaseLost = kernel_.mayBeLost(lossesBefore);
  if (!leaseLost && handle.usable()) return {};
  const std::string why = leaseLost ? "the session expired" : "a mapped handle lost its file locks";
  const Error error(Errc::kIo, why + ": changes to mapped pages are lost");
  recordLoss(error);
  noteUnstored();
  return fail(error);
}

// Runs under the lease, before the data changes. Uses commitWrite, which never waits for other
// clients: the kernel may keep a page locked until the write's reply, and a recall waits for that
// page.
Task<Result<void>> File::clearPrivileges(const Writing& how, SessionId session) {
  const uint32_t mode = state_.server().mode;
  // S_ISGID stays where the group may not execute. A new access control list may have changed that.
  const bool groupExecutes = (mode & S_IXGRP) != 0 || !current();
  const bool suid =
      how.clearSuid && ((mode & S_ISUID) != 0 || ((mode & S_ISGID) != 0 && groupExecutes));
  const uint64_t since = core_.leases.since(ino_);
  const bool capability =
      how.dropCapability && incapableUnder_ != since && !core_.leases.bare(ino_);
  if (!suid && !capability) co_return Result<void>{};
  auto attr = co_await core_.mds.commitWrite(
      {.ino = ino_, .clearSuid = suid, .dropCapability = capability}, session);
  CO_TRY(stillIn(session));
  CO_TRY(attr);
  state_.learnOwn(*attr);
  if (capability) incapableUnder_ = since;
  if (suid && core_.kernel.onModeChanged) core_.kernel.onModeChanged(ino_);
  co_return Result<void>{};
}

// Clears the MDS's block count before more data is stored. Otherwise the file would show too few
// blocks if this client died midway.
Task<Result<void>> File::uncount(SessionId session) {
  if (!state_.server().blocks) co_return Result<void>{};
  co_return co_await commitOnly({.ino = ino_}, session);
}

// Commits before the data changes, once for each write lease, in three cases:
//   - The change overwrites committed bytes. If this client died before the next commit, the file
//     would have new bytes and its old mtime, and backups would skip it.
//   - The mount has a request timeout, so it may give up the next commit. Other mounts keep their
//     cached data until a commit raises the data version. They have none of an empty file.
//   - The lease is shared. The commit makes the tail unclean for all sessions, which must be
//     durable before this mount stores data there.
Task<Result<void>> File::announceChange(uint64_t from, SessionId session) {
  // Only chunks past the end can be in doubt here. Before a request removes a chunk inside the
  // file, all buffered data is stored, and new writes wait until the outcome is known.
  if (changeInDoubt() && from >= state_.server().size) CO_TRY(co_await resolveDoubt(session));
  const bool timed = core_.options.requestTimeout != Duration::zero();
  const uint64_t since = core_.leases.since(ino_);
  const auto needsDate = [&] {
    return freshUnder_ != since && from < state_.server().size && state_.hasNewMtime();
  };
  const auto needsVersion = [&] { return announcedUnder_ != since && (timed || shared()); };
  if (!needsDate() && !needsVersion()) co_return Result<void>{};
  const TimePoint deadline = core_.env.reactor.now() + core_.options.requestTimeout;
  auto lock = co_await committing_.lock();
  CO_TRY(stillIn(session));
  const bool dates = needsDate();
  if (dates || (needsVersion() && (state_.server().size != 0 || shared()))) {
    if (timed && core_.env.reactor.now() >= deadline)
      co_return fail(Errc::kIo, "the metadata server did not answer in time");
    // Unlike in commit(), a failure loses nothing: the mtime is left to the next commit.
    const InodeState::Commit what = dates ? state_.beginDate() : InodeState::Commit{};
    CO_TRY(co_await commitOnly({.ino = ino_, .mtimeNs = what.mtimeNs}, session));
    if (dates) {
      state_.committed(what);
      freshUnder_ = since;
    }
  }
  announcedUnder_ = since;
  co_return Result<void>{};
}

// Sends a commit that reports no written data.
Task<Result<void>> File::commitOnly(CommitRequest request, SessionId session) {
  auto attr = co_await core_.mds.commitWrite(std::move(request), session);
  CO_TRY(stillIn(session));
  CO_TRY(attr);
  state_.learnOwn(*attr);
  co_return Result<void>{};
}

bool File::tailInTheWay(uint64_t end) const {
  return state_.server().tailUnclean && end > size() && !shared();
}

// Zeroes the bytes that a truncation left past the end of the file in the last chunk. Must run
// before the file grows over them.
Task<Result<void>> File::cleanTail(SessionId session) {
  auto lock = co_await tail_.lock();
  if (!state_.server().tailUnclean) co_return Result<void>{};
  uint64_t end = state_.server().size;
  CO_TRY(co_await zeroStored(end, roundUp(end, kChunkSize), session));
  // If the chunk was frozen, the zeros are in its spare. That must be the file's chunk first.
  if (chunks_.anyReplaced()) CO_TRY(co_await commitIn(session, true));
  // Also removes the following chunks if another session was the file's last writer.
  auto attr = co_await core_.mds.tailCleaned(ino_, end, session);
  if (!attr) doubtChange(attr.error());
  CO_TRY(attr);
  state_.learnOwn(*attr);
  chunks_.truncated(static_cast<uint32_t>(roundUp(end, kChunkSize) / kChunkSize));
  co_return Result<void>{};
}

Task<Result<void>> File::storePiece(std::shared_ptr<File> self, uint64_t offset, Buffer data,
                                    SessionId session) {
  std::vector<Buffer> whole;
  whole.push_back(std::move(data));
  co_return co_await self->store(offset, std::move(whole), session);
}

// The data is durable on completion. The mtime and any new size follow with the next commit.
Task<Result<void>> File::writeThrough(uint64_t offset, Buffer data, SessionId session) {
  const uint64_t end = offset + data.size();
  if (dirty_.touches(offset, end)) co_await drain(offset, end);  // older bytes go first
  {
    auto lock = co_await onDisk_.lock(offset, end, true);
    dateChange();
    std::vector<Task<Result<void>>> pieces;
    for (uint64_t at = offset; at < end;) {
      uint64_t next = std::min(end, roundDown(at, kPieceSize) + kPieceSize);
      pieces.push_back(
          storePiece(shared_from_this(), at, data.slice(at - offset, next - at), session));
      at = next;
    }
    Result<void> outcome;
    if (pieces.size() == 1) {
      outcome = co_await std::move(pieces.front());
    } else {
      auto results = co_await whenAll(core_.env.reactor, std::move(pieces));
      for (auto& r : results)
        if (!r && outcome) outcome = std::move(r);
    }
    if (outcome && stillIn(session))
      core_.cache.update(ino_, offset, data.bytes());
    else
      changedOnDisk(offset, end);
    CO_TRY(stillIn(session));
    changedThrough(outcome, end);
    if (!outcome) CO_TRY(co_await zeroRefused(outcome.error().code, offset, end, session));
    CO_TRY(outcome);
  }
  co_return Result<void>{};
}

}  // namespace cairn::client
