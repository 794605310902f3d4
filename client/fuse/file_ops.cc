// open, read, write, flush, fsync, release, fallocate, lseek, copy_file_range.
#include "client/fuse/asker.h"
#include "client/fuse/edge.h"
#include "client/fuse/seek.h"

namespace cairn::client {

namespace {

// A read or write carries a lock owner (FUSE_READ_LOCKOWNER, FUSE_WRITE_LOCKOWNER) exactly if it
// bypasses the page cache.
bool fillsPages(const fuse_file_info& info) {
  return info.lock_owner == 0;
}

Task<Result<void>> replyOpen(FuseEdge& edge, fuse_req_t request, uint64_t unique,
                             fuse_file_info info, Task<Result<Filesystem::Opened>> task) {
  auto opened = co_await std::move(task);
  CO_TRY(opened);
  auto file = std::make_shared<OpenFile>(*opened, info.flags);
  info.fh = edge.newOpenId(*file, unique);
  info.direct_io = opened->direct || FuseEdge::bypassesPages(info.flags) ? 1 : 0;
  const auto pid = static_cast<uint32_t>(fuse_req_ctx(request)->pid);
  if (auto locked = co_await lockOpened(edge, file->handle, info, pid); !locked) {
    file->note = {};
    co_await edge.fs.release(file->handle);
    co_return locked;
  }
  info.keep_cache = opened->dataUnchanged && !edge.dropping(opened->attr.ino) ? 1 : 0;
  co_await edge.dropped(opened->attr.ino);
  if (fuse_reply_open(request, &info) == -ENOENT) {
    co_await edge.fs.release(file->handle);  // the caller was interrupted: no release will come
  } else {
    edge.handedOut(info.fh, std::move(file));
  }
  co_return Result<void>{};
}

Task<Result<void>> replyRead(fuse_req_t request, Task<Result<std::vector<Buffer>>> task) {
  auto parts = co_await std::move(task);
  CO_TRY(parts);
  std::vector<iovec> iov;
  iov.reserve(parts->size());
  for (const auto& b : *parts)
    if (!b.empty()) iov.push_back(b.iov());
  fuse_reply_iov(request, iov.data(), static_cast<int>(iov.size()));
  co_return Result<void>{};
}

Task<Result<void>> replyWritten(fuse_req_t request, size_t size, Task<Result<void>> task) {
  CO_TRY(co_await std::move(task));
  fuse_reply_write(request, size);
  co_return Result<void>{};
}

Task<Result<std::vector<Buffer>>> readIntoPages(FuseEdge& edge, uint32_t caller, InodeId ino,
                                                uint64_t offset,
                                                Task<Result<std::vector<Buffer>>> task) {
  auto parts = co_await std::move(task);
  CO_TRY(parts);
  uint64_t end = offset;
  for (const Buffer& part : *parts) end += part.size();
  edge.refills.filled(ino, {offset, end}, caller);
  co_return parts;
}

Task<Result<void>> writeIntoPages(FuseEdge& edge, std::shared_ptr<Handle> handle,
                                  Refills::Write write, Task<Result<void>> task) {
  const Attr before = lastKnownAttr(*handle);
  write.sizeBefore = before.size;
  auto& givenUp = edge.onGivenUp[write.unique];
  givenUp = [&edge, ino = write.ino, unique = write.unique, earlier = std::move(givenUp)] {
    earlier();
    edge.refills.abandoned(ino, unique);
  };
  const auto finish = [&](Refills::Stale stale) {
    if ((write.offset | write.data.size() | before.size) % pageBytes() == 0)
      edge.pageKeeper.written(write.ino, before.mtimeNs, lastKnownAttr(*handle).mtimeNs);
    return edge.dropRefilled(write.ino, stale);
  };
  co_return co_await edge.refills.watch(write, std::move(task), std::cref(finish));
}

// A write that bypasses the page cache.
Task<Result<void>> writeDirectly(FuseEdge& edge, uint64_t unique, uint32_t caller, InodeId ino,
                                 std::shared_ptr<OpenFile> file, uint64_t end, bool append,
                                 Task<Result<void>> task) {
  file->failed.writes(caller);
  auto& givenUp = edge.onGivenUp[unique];
  givenUp = [&edge, file, caller, before = std::move(givenUp)] {
    before();
    file->failed.killed(caller, edge.reactor.now());
  };
  // The kernel's size is too large if another mount has truncated the file. So a dirty last page
  // must be written back before the append, while the true size still cuts off its zeros.
  std::optional<uint64_t> dropped;
  if (append) dropped = co_await edge.dropCachedEnd(ino);
  auto written = co_await std::move(task);
  edge.pageKeeper.forget(ino);  // or a concurrent write into pages would hide this write's mtime
  (void)co_await edge.dropCachedEnd(ino, dropped);
  if (append) co_await edge.settleAppend(ino);
  if (!written) co_await edge.writeFailed(ino, *file, caller, end);
  co_return written;
}

// close(2) releases the owner's POSIX locks even if the flush fails. A killed caller's locks are
// released as soon as it gets EINTR, because the next process may reuse its owner id.
Task<Result<void>> flushFile(FuseEdge& edge, fuse_req_t request, uint64_t unique,
                             std::shared_ptr<Handle> handle, uint64_t owner) {
  edge.onGivenUp[unique] = [&edge, handle, owner] {
    edge.start(edge.fs.unlockRanges(handle, owner));
  };
  auto flushed = co_await edge.fs.flush(handle);
  if (edge.onGivenUp.erase(unique) != 0) co_await edge.fs.unlockRanges(std::move(handle), owner);
  CO_TRY(flushed);
  fuse_reply_err(request, 0);
  co_return Result<void>{};
}

Task<Result<void>> releaseFile(FuseEdge& edge, fuse_req_t request, std::shared_ptr<OpenFile> file) {
  file->note = {};
  co_await edge.fs.release(std::move(file->handle));
  fuse_reply_err(request, 0);
  co_return Result<void>{};
}

Task<Result<void>> replySeek(fuse_req_t request, Task<Result<uint64_t>> task) {
  auto offset = co_await std::move(task);
  if (!offset && offset.error().code == Errc::kNoAttribute) {
    fuse_reply_err(request, ENXIO);  // lseek(2): beyond the end, or no more data
    co_return Result<void>{};
  }
  CO_TRY(offset);
  fuse_reply_lseek(request, static_cast<off_t>(*offset));
  co_return Result<void>{};
}

// With the mount option `sync`, the kernel sends an FSYNC after a write, but not after a copy or
// an fallocate.
template <class T>
Task<Result<T>> durableIfSync(FuseEdge& e, std::shared_ptr<Handle> file, Task<Result<T>> change) {
  auto done = co_await std::move(change);
  if (done && e.synchronous) CO_TRY(co_await e.fs.fsync(std::move(file)));
  co_return done;
}

Task<Result<void>> allocate(FuseEdge& e, InodeId ino, Task<Result<void>> change) {
  CO_TRY(co_await std::move(change));
  co_await e.settleAllocation(ino);
  co_return {};
}

Task<Result<void>> replyCopied(fuse_req_t request, Task<Result<uint64_t>> task) {
  auto n = co_await std::move(task);
  CO_TRY(n);
  fuse_reply_write(request, *n);
  co_return Result<void>{};
}

void open(fuse_req_t r, fuse_ino_t ino, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  const bool clearSuid = e.clearsSuid();
  const bool changes = (info->flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY;
  Caller caller = changes ? e.callerOf(r) : FuseEdge::threadOf(r);
  e.run(r, "open",
        replyOpen(e, r, e.taking(), *info,
                  e.fs.open(InodeId(ino), info->flags, clearSuid, std::move(caller))));
}

void read(fuse_req_t r, fuse_ino_t ino, size_t size, off_t offset, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  const Reading how{.intoPages = fillsPages(*info), .quiet = (info->flags & O_NOATIME) != 0};
  const auto at = static_cast<uint64_t>(offset);
  auto parts = e.fs.read(handleOf(r, info), at, static_cast<uint32_t>(size), how);
  if (how.intoPages)
    parts = readIntoPages(e, FuseEdge::threadOf(r).pid, InodeId(ino), at, std::move(parts));
  if (how.intoPages) e.pageKeeper.filled(InodeId(ino), openFileOf(r, info).writable);
  e.run(r, "read", replyRead(r, std::move(parts)));
}

void write(fuse_req_t r, fuse_ino_t ino, const char* data, size_t size, off_t offset,
           fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  const bool fromMapping = info->writepage != 0;
  const bool intoPages = !fromMapping && fillsPages(*info);
  const bool clearSuid = e.clearsSuid() || (!fromMapping && openFileOf(r, info).setId &&
                                            !Asker(r).mayHave(CAP_FSETID));
  const Writing how{.fromMapping = fromMapping,
                    .intoPages = intoPages,
                    .maybePart = !fromMapping,
                    .clearSuid = clearSuid,
                    .dropCapability = !fromMapping,
                    .flags = info->flags};
  const auto at = static_cast<uint64_t>(offset);
  openFileOf(r, info).closed = false;
  const uint32_t caller = FuseEdge::threadOf(r).pid;
  Buffer bytes = e.takeWritten(data, size);
  if (fromMapping) e.refills.mend(InodeId(ino), at, bytes.bytes());
  auto written = e.fs.write(handleOf(r, info), at, bytes, how);
  if (intoPages && handleOf(r, info))  // the files of views have no Handle
    written = writeIntoPages(e, handleOf(r, info), {e.taking(), InodeId(ino), caller, at, bytes},
                             std::move(written));
  if (!intoPages && !fromMapping)
    written = writeDirectly(e, e.taking(), caller, InodeId(ino), e.openFile(info), at + size,
                            (info->flags & O_APPEND) != 0, std::move(written));
  e.run(r, "write", replyWritten(r, size, std::move(written)));
}

void flush(fuse_req_t r, fuse_ino_t, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  openFileOf(r, info).closed = true;
  e.run(r, "flush", flushFile(e, r, e.taking(), handleOf(r, info), info->lock_owner));
}

void fsync(fuse_req_t r, fuse_ino_t, int dataOnly, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  e.run(r, "fsync",
        replyDone(
            r, dataOnly != 0 ? e.fs.fdatasync(handleOf(r, info)) : e.fs.fsync(handleOf(r, info))));
}

void release(fuse_req_t r, fuse_ino_t, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  e.run(r, "release", releaseFile(e, r, e.takeBack(info)));
}

void fallocate(fuse_req_t r, fuse_ino_t ino, int mode, off_t offset, off_t length,
               fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  const auto file = handleOf(r, info);
  auto change = e.fs.fallocate(file, mode, static_cast<uint64_t>(offset),
                               static_cast<uint64_t>(length), !Asker(r).isRoot());
  if ((mode & FALLOC_FL_KEEP_SIZE) == 0) change = allocate(e, InodeId(ino), std::move(change));
  e.run(r, "fallocate", replyDone(r, durableIfSync(e, file, std::move(change))));
}

void lseek(fuse_req_t r, fuse_ino_t, off_t offset, int whence, fuse_file_info* info) {
  auto& e = FuseEdge::of(r);
  e.run(
      r, "lseek",
      replySeek(r, seekForKernel(e.fs, handleOf(r, info), static_cast<uint64_t>(offset), whence)));
}

void copyFileRange(fuse_req_t r, fuse_ino_t, off_t inOffset, fuse_file_info* in, fuse_ino_t target,
                   off_t outOffset, fuse_file_info* out, size_t length, int) {
  auto& e = FuseEdge::of(r);
  const auto at = static_cast<uint64_t>(outOffset);
  if (e.cache.files().copyLosesStores(InodeId(target), at, at + length)) {
    fuse_reply_err(r, EXDEV);  // the kernel then copies through its page cache
    return;
  }
  const auto file = handleOf(r, out);
  auto copy = e.fs.copyRange(handleOf(r, in), static_cast<uint64_t>(inOffset), file, at, length,
                             !Asker(r).isRoot());
  e.run(r, "copy_file_range", replyCopied(r, durableIfSync(e, file, std::move(copy))));
}

}  // namespace

void addFileOps(fuse_lowlevel_ops& ops) {
  ops.open = open;
  ops.read = read;
  ops.write = write;
  ops.flush = flush;
  ops.fsync = fsync;
  ops.release = release;
  ops.fallocate = fallocate;
  ops.lseek = lseek;
  ops.copy_file_range = copyFileRange;
}

}  // namespace cairn::client
