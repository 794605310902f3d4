// getlk, setlk, flock. Registering these operations makes libfuse ask the kernel to forward locks.
// FUSE does not distinguish POSIX locks from OFD locks.
#include <fcntl.h>
#include <sys/file.h>

#include "client/fuse/edge.h"

namespace cairn::client {

namespace {

LockType typeOf(short type) {
  return type == F_WRLCK ? LockType::kWrite : type == F_RDLCK ? LockType::kRead : LockType::kNone;
}

LockRequest rangeOf(const fuse_file_info* info, const struct flock& lock) {
  LockRequest out{.space = LockSpace::kRange, .owner = info->lock_owner, .piece = {}};
  out.piece.start = static_cast<uint64_t>(lock.l_start);
  if (lock.l_len != 0) out.piece.end = static_cast<uint64_t>(lock.l_start + lock.l_len - 1);
  out.piece.type = typeOf(lock.l_type);
  out.piece.pid = static_cast<uint32_t>(lock.l_pid);
  return out;
}

Task<Result<void>> replyHeld(fuse_req_t request, Task<Result<LockPiece>> task) {
  auto held = co_await std::move(task);
  CO_TRY(held);
  struct flock out{};
  out.l_whence = SEEK_SET;
  out.l_type = held->type == LockType::kNone    ? F_UNLCK
               : held->type == LockType::kWrite ? F_WRLCK
                                                : F_RDLCK;
  out.l_start = static_cast<off_t>(held->start);
  if (held->end != kLastLockByte) out.l_len = static_cast<off_t>(held->end - held->start + 1);
  out.l_pid = static_cast<pid_t>(held->pid);
  fuse_reply_lock(request, &out);
  co_return Result<void>{};
}

void interrupted(fuse_req_t, void* wait) {
  static_cast<LockWait*>(wait)->interrupt();
}

// After the kernel sends an interrupt for a request, it still waits for the reply. Any signal
// interrupts a blocking request, but not a non-blocking one. See Callers for killed processes.
// `bytes` holds the request if it may wait, and is empty otherwise. `openId` is the file's number.
Task<Result<void>> lockAndReply(FuseEdge& edge, fuse_req_t request, uint64_t unique,
                                std::shared_ptr<Handle> handle, uint64_t openId, LockRequest what,
                                std::string bytes) {
  const bool waits = !bytes.empty();
  auto wait = std::make_shared<LockWait>(edge.reactor, waits);
  edge.onGivenUp[unique] = [wait] { wait->interrupt(); };
  if (waits) {
    fuse_req_interrupt_func(request, interrupted, wait.get());
    edge.lockWaits[unique] = wait;
    if (edge.holding()) wait->interrupt();
  }
  // The program's own locks replace that of lockOpened(), which could conflict with them.
  if (edge.openLocks && what.space == LockSpace::kRange && what.piece.type != LockType::kNone)
    co_await edge.fs.unlockRanges(handle, openId);
  auto locked = co_await edge.fs.lock(std::move(handle), what, wait);
  edge.onGivenUp.erase(unique);
  edge.lockWaits.erase(unique);
  if (waits) fuse_req_interrupt_func(request, nullptr, nullptr);
  if (waits && !locked && locked.error().code == Errc::kInterrupted &&
      fuse_req_interrupted(request) == 0) {
    fuse_reply_none(request);
    edge.park(unique, std::move(bytes));
    co_return Result<void>{};
  }
  CO_TRY(locked);
  fuse_reply_err(request, 0);
  co_return Result<void>{};
}

void startLock(fuse_req_t r, const char* op, fuse_file_info* info, LockRequest what, bool patient) {
  auto& e = FuseEdge::of(r);
  const bool waits = patient && what.piece.type != LockType::kNone;
  e.run(r, op,
        lockAndReply(e, r, e.taking(), handleOf(r, info), info->fh, what,
                     std::string(waits ? e.takingBytes() : "")));
}

void getLock(fuse_req_t r, fuse_ino_t, fuse_file_info* info, struct flock* lock) {
  auto& e = FuseEdge::of(r);
  e.run(r, "getlk", replyHeld(r, e.fs.testLock(handleOf(r, info), rangeOf(info, *lock))));
}

void setLock(fuse_req_t r, fuse_ino_t, fuse_file_info* info, struct flock* lock, int sleep) {
  startLock(r, "setlk", info, rangeOf(info, *lock), sleep != 0);
}

void lockWhole(fuse_req_t r, fuse_ino_t, fuse_file_info* info, int op) {
  LockRequest what{.space = LockSpace::kFlock, .owner = info->lock_owner, .piece = {}};
  what.piece.pid = static_cast<uint32_t>(fuse_req_ctx(r)->pid);  // only to name the holder
  if ((op & LOCK_SH) != 0) what.piece.type = LockType::kRead;
  if ((op & LOCK_EX) != 0) what.piece.type = LockType::kWrite;
  startLock(r, "flock", info, what, (op & LOCK_NB) == 0);
}

}  // namespace

// The kernel's owner numbers are scrambled, so a file's number is none of them.
Task<Result<void>> lockOpened(FuseEdge& edge, std::shared_ptr<Handle> handle, fuse_file_info info,
                              uint32_t pid) {
  if (!edge.openLocks || (info.flags & (O_ACCMODE | O_DIRECT)) == O_RDONLY) co_return {};
  const LockRequest what{.owner = info.fh,
                         .piece = {.start = kLastLockByte, .type = LockType::kRead, .pid = pid}};
  const auto locked = co_await edge.fs.lock(std::move(handle), what, nullptr);
  if (locked) co_return {};
  // Locks are advisory: the program may open a locked file, for example to wait for that lock.
  const Errc why = locked.error().code;
  if (why == Errc::kWouldBlock || why == Errc::kNoLocks || why == Errc::kNotSupported) co_return {};
  co_return locked;
}

void addLockOps(fuse_lowlevel_ops& ops) {
  ops.getlk = getLock;
  ops.setlk = setLock;
  ops.flock = lockWhole;
}

}  // namespace cairn::client
