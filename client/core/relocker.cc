#include "client/core/relocker.h"

#include <fcntl.h>

#include <algorithm>

#include "common/logging/log.h"

namespace cairn::client {
namespace {

bool mayRelock(const FileLocks::OfFile& held) {
  return !held.handles.empty() && std::ranges::all_of(held.handles, [](const auto& h) {
    return (h->flags & O_DIRECT) != 0 && !h->filledPages && !h->broken && h->file->allDurable() &&
           !h->file->errors().any();
  });
}

// The ranges in which no other owner may have a lock. A successful retake is not enough: QEMU takes
// only shared locks, one byte for each kind of access, and then tests for those of others. Readers
// tolerate other readers, which lock the same bytes.
std::vector<LockPiece> rangesToTest(const FileLocks::OfFile& held, LockSpace space) {
  LockRanges ranges;
  ranges.set({.type = LockType::kWrite});
  if (std::ranges::all_of(held.handles,
                          [](const auto& h) { return (h->flags & O_ACCMODE) == O_RDONLY; }))
    for (const HeldLock& own : held.locks)
      if (own.space == space) ranges.set({own.piece.start, own.piece.end});
  return ranges.all();
}

}  // namespace

void Relocker::sessionLost() {
  for (auto& [ino, held] : locks_.quietFiles()) {
    if (busy(ino) || !mayRelock(held)) continue;
    File& file = *held.handles.front()->file;
    file.excuseLoss();
    files_.insert(ino);
    core_.scope.spawn(relock(ino, {std::move(held), file.foreignWrites(), core_.timeline,
                                   core_.io.session(), file.expiredWriter()}));
  }
}

Task<Result<void>> Relocker::checkUnchanged(const Lost& lost) {
  File& file = *lost.held.handles.front()->file;
  CO_TRY(co_await file.catchUp());
  if (core_.timeline != lost.timeline) co_return fail(Errc::kStale, "the metadata was restored");
  if (file.attr().nlink == 0) co_return fail(Errc::kStale, "the file was removed");
  // A client that dies before its first commit changes no version.
  const SessionId died = file.expiredWriter();
  if (file.foreignWrites() != lost.foreignWrites ||
      (died && died != lost.session && died != lost.expiredWriter))
    co_return fail(Errc::kStale, "another client may have written the file");
  co_return Result<void>{};
}

Task<Result<void>> Relocker::retake(const Lost& lost) {
  CO_TRY(co_await checkUnchanged(lost));  // so that a new owner is not disturbed in vain
  CO_TRY(co_await locks_.retake(lost.held));
  const HeldLock& own = lost.held.locks.front();
  for (const LockSpace space : {LockSpace::kRange, LockSpace::kFlock})
    for (const LockPiece& range : rangesToTest(lost.held, space)) {
      const auto other = co_await core_.mds.testLock({own.ino, space, own.owner, range});
      CO_TRY(other);
      if (other->type != LockType::kNone)
        co_return fail(Errc::kBusy, "another owner has a lock on the file");
    }
  co_return co_await checkUnchanged(lost);
}

Task<void> Relocker::relock(InodeId ino, Lost lost) {
  const OpGate::Pass pass(gate_);  // holds off a reload
  Result<void> done;
  uint64_t session = 0;
  do {
    session = core_.leases.session();
    done = co_await retake(lost);
  } while (done && session != core_.leases.session());
  if (done) {
    for (const auto& handle : lost.held.handles) {
      handle->setBroken(false);
      ++handle->relocks;
    }
    core_.env.log.warning("lost file locks were taken again", {{"inode", ino.value}});
  } else {
    core_.env.log.error("lost file locks cannot be taken again; restart the program that held them",
                        {{"inode", ino.value}, {"reason", done.error().text()}});
    for (const auto& handle : lost.held.handles) co_await locks_.released(handle);
  }
  files_.erase(ino);
  finished_.fire();
}

Task<void> Relocker::settled(InodeId ino) {
  while (busy(ino)) co_await finished_.wait();
}

Task<bool> Relocker::repeats(const Handle& handle, uint32_t& seen) {
  if (handle.broken) co_await settled(handle.file->ino());
  co_return std::exchange(seen, handle.relocks) != handle.relocks;
}

}  // namespace cairn::client
