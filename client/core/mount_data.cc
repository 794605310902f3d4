// Open files.
#include <fcntl.h>

#include <algorithm>

#include "client/core/file_copy.h"
#include "client/core/mount.h"

namespace cairn::client {

namespace {
// create() without O_EXCL can lose a race for the name in both of its steps.
constexpr int kCreateTries = 8;

// A new file that is open from the start.
MakeRequest openFile(InodeId parent, std::string name, uint32_t mode, const Maker& maker) {
  return {.parent = parent,
          .name = std::move(name),
          .mode = S_IFREG | (mode & 07777),
          .uid = maker.uid,
          .gid = maker.gid,
          .umask = maker.umask,
          .rdev = 0,
          .target = {},
          .open = true,
          .unnamed = false,
          .caller = maker.caller};
}
}  // namespace

Task<Result<Filesystem::Opened>> Mount::open(InodeId ino, int flags, bool clearSuid,
                                             Caller caller) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto opened = co_await files_.open(ino, flags, clearSuid, caller);
  CO_TRY(opened);
  if (!writable(flags)) noteOpenToRead(opened->attr);
  if (!writable(flags) && (flags & O_DIRECT) == 0)
    for (InodeId next : walks_.opened(ino)) files_.openAhead(next);
  if (opened->attr.watched && (flags & O_ACCMODE) != O_WRONLY) {
    auto recorded = co_await audit(Audited::kRead, ino, {}, std::move(caller));
    if (!recorded) {
      files_.release(*opened->handle);
      co_return fail(recorded.error());
    }
  }
  opened->attr = access_.shown(opened->attr);
  co_return opened;
}

Task<Result<Filesystem::Opened>> Mount::create(InodeId parent, std::string name, uint32_t mode,
                                               Maker maker, int flags) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  const MakeRequest what = openFile(parent, std::move(name), mode, maker);
  for (int i = 0;; ++i) {
    auto made = co_await createNew(what, flags);
    if (made || made.error().code != Errc::kExists || (flags & O_EXCL) != 0) co_return made;
    auto there = co_await mds_.lookup(parent, what.name);
    if (there) {
      files_.see(*there);
      // Another client created the name. The caller's permission to open it is unchecked, and only
      // regular files are opened here. ESTALE makes the kernel repeat the lookup.
      if (maker.uid != 0 || !S_ISREG(there->mode)) co_return fail(Errc::kStale);
      co_return co_await open(there->ino, flags, false, maker.caller);
    }
    if (there.error().code != Errc::kNotFound || i == kCreateTries) co_return fail(there.error());
  }
}

Task<Result<Filesystem::Opened>> Mount::tmpfile(InodeId parent, uint32_t mode, Maker maker,
                                                int flags) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  MakeRequest what = openFile(parent, {}, mode, maker);
  what.unnamed = true;
  co_return co_await createNew(std::move(what), flags);
}

Task<Result<Filesystem::Opened>> Mount::createNew(MakeRequest what, int flags) {
  uint64_t connections = session_.connections();
  leases_.changed(what.parent);
  const InodeId parent = what.parent;
  Caller caller = what.caller;
  if (const auto made = co_await local_.make(what)) {
    Opened opened = files_.adopt({*made, {}}, flags);
    opened.handle->file->skipFirstReservation();
    opened.handle->setOpener(std::move(caller));
    co_return opened;
  }
  auto entry = co_await mds_.make(std::move(what));
  leases_.changed(parent);
  CO_TRY(entry);
  Opened opened = files_.adopt(*entry, flags);
  opened.handle->setOpener(std::move(caller));
  if (connections != session_.connections()) {
    // A reclaim meanwhile did not list the new inode, so open it again.
    auto again = co_await mds_.open(entry->attr.ino, true);
    if (!again) {
      files_.release(*opened.handle);
      co_return fail(again.error());
    }
  }
  co_return opened;
}

Task<Result<std::vector<Buffer>>> Mount::read(std::shared_ptr<Handle> h, uint64_t offset,
                                              uint32_t length, Reading how) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  uint32_t relocks = h->relocks;
  auto parts = co_await h->file->read(*h, offset, length, how);
  while (!parts && !how.intoPages) {
    if (!co_await relocker_.repeats(*h, relocks)) break;
    parts = co_await h->file->read(*h, offset, length, how);
  }
  if (how.intoPages && h->file->mapped()) leases_.pageShown(h->file->ino());
  if (parts && !how.quiet) access_.read(h->file->attr());
  if (parts)
    for (const Buffer& part : *parts) core_.stats.readBytes += part.size();
  co_return parts;
}

Task<Result<void>> Mount::write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                                Writing how) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  const uint64_t bytes = data.size();
  // A repeated append could store its data twice.
  const bool repeatable = options_.relocks && !how.intoPages && !how.fromMapping &&
                          (how.flags.value_or(h->flags) & O_APPEND) == 0;
  const Buffer kept = repeatable ? data.slice(0, bytes) : Buffer();
  uint32_t relocks = h->relocks;
  auto written = co_await h->file->write(*h, offset, std::move(data), how);
  while (!written && repeatable) {
    if (!co_await relocker_.repeats(*h, relocks)) break;
    written = co_await h->file->write(*h, offset, kept.slice(0, bytes), how);
  }
  if (written) core_.stats.writtenBytes += bytes;
  leases_.changed(h->file->ino());
  if (how.intoPages && !h->file->keepsWritten())
    co_await h->file->dropWritten(offset, offset + bytes);
  co_return written;
}

Task<Result<void>> Mount::syncHandle(std::shared_ptr<Handle> h, bool sizeOnly) {
  uint32_t relocks = h->relocks;
  auto synced = co_await h->file->sync(sizeOnly);
  while (!synced) {
    if (!co_await relocker_.repeats(*h, relocks)) break;
    synced = co_await h->file->sync(sizeOnly);
  }
  if (auto e = h->file->errors().atSync(h->seen)) co_return fail(std::move(*e));
  CO_TRY(synced);
  co_return co_await queue_.flush();
}

Task<Result<void>> Mount::syncNames() {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await queue_.flush();
}

Task<Result<void>> Mount::flush(std::shared_ptr<Handle> h) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  // Closing a descriptor that cannot write has nothing to wait for.
  if (!writable(h->flags)) co_return Result<void>{};
  Result<void> synced;
  if (!files_.closeEarly(h->file)) synced = co_await h->file->sync(false);
  if (auto e = h->file->errors().atClose(h->seen)) co_return fail(std::move(*e));
  if (synced) co_await h->file->countBlocks();
  co_return synced;
}

Task<Result<void>> Mount::fsync(std::shared_ptr<Handle> h) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await syncHandle(std::move(h), false);
}

Task<Result<void>> Mount::fdatasync(std::shared_ptr<Handle> h) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await syncHandle(std::move(h), true);
}

Task<Result<void>> Mount::fsyncInode(InodeId ino) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  CO_TRY(co_await queue_.flush());
  auto file = files_.find(ino);
  if (!file) co_return Result<void>{};
  CO_TRY(co_await file->sync(false));
  if (auto e = file->errors().untold()) co_return fail(std::move(*e));
  co_return Result<void>{};
}

Task<Result<void>> Mount::sync() {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  // Dropping pages writes back what mappings have changed.
  std::vector<Task<void>> dropping;
  for (InodeId ino : files_.openInodes())
    if (files_.mapped(ino)) dropping.push_back(kernel_.forget(ino));
  co_await whenAll(env_.reactor, std::move(dropping));
  const auto names = co_await queue_.flush();
  auto flushed = co_await files_.flushAll();
  CO_TRY(names);
  if (flushed && stop_.isSet()) co_return fail(Errc::kCanceled, "the mount has ended");
  co_return flushed;
}

Task<void> Mount::release(std::shared_ptr<Handle> h) {
  OpGate::Pass pass(gate_);
  if (!pass.admitted()) co_return;  // the end of the session releases everything
  if (relocker_.busy(h->file->ino())) co_await relocker_.settled(h->file->ino());
  co_await locks_.released(h);
  if (writable(h->flags)) h->file->countInBackground();  // volumes end without a flush()
  files_.release(*h);
}

Task<Result<void>> Mount::lock(std::shared_ptr<Handle> h, LockRequest what,
                               std::shared_ptr<LockWait> wait) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (what.piece.type != LockType::kNone && queue_.affects(h->file->ino())) {
    CO_TRY(co_await queue_.flush(h->file->ino()));
    if (h->released || co_await unwanted())
      co_return fail(Errc::kCanceled, "the calling process was killed");
  }
  if (locks_.tookThroughAnother(*h, what)) co_await closesHeard(h->file->ino());
  if (relocker_.busy(h->file->ino())) {
    co_await relocker_.settled(h->file->ino());
    if (what.piece.type != LockType::kNone && (h->released || co_await unwanted()))
      co_return fail(Errc::kCanceled, "the calling process was killed");
  }
  co_return co_await locks_.lock(std::move(h), what, std::move(wait));
}

Task<Result<LockPiece>> Mount::testLock(std::shared_ptr<Handle> h, LockRequest what) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (relocker_.busy(h->file->ino())) co_await relocker_.settled(h->file->ino());
  auto held = co_await mds_.testLock({h->file->ino(), what.space, what.owner, what.piece});
  CO_TRY(h->usable());
  co_return held;
}

Task<void> Mount::unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) {
  OpGate::Pass pass(gate_);
  if (!pass.admitted()) co_return;
  if (relocker_.busy(h->file->ino())) co_await relocker_.settled(h->file->ino());
  co_await locks_.unlockRanges(h->file->ino(), owner);
}

Task<Result<void>> Mount::fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                                    uint64_t length, bool clearSuid) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  uint32_t relocks = h->relocks;
  auto done = co_await h->file->fallocate(*h, mode, offset, length, clearSuid);
  while (!done) {
    if (!co_await relocker_.repeats(*h, relocks)) break;
    done = co_await h->file->fallocate(*h, mode, offset, length, clearSuid);
  }
  leases_.changed(h->file->ino());
  co_return done;
}

Task<Result<uint64_t>> Mount::seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await h->file->seek(offset, whence);
}

Task<Result<void>> Mount::zeroRange(std::shared_ptr<Handle> h, uint64_t offset, uint64_t length,
                                    bool keepSpace) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  auto done = co_await h->file->zeroRange(*h, offset, length, keepSpace);
  leases_.changed(h->file->ino());
  co_return done;
}

Task<Result<Filesystem::DataRanges>> Mount::dataRanges(std::shared_ptr<Handle> h, uint64_t offset,
                                                       uint64_t length) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  co_return co_await h->file->dataRanges(offset, length);
}

Task<Result<uint64_t>> Mount::copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                        std::shared_ptr<Handle> out, uint64_t outOffset,
                                        uint64_t length, bool clearSuid) {
  OpGate::Pass pass(gate_);
  CO_TRY(pass.admitted());
  if (in->file == out->file && inOffset < outOffset + length && outOffset < inOffset + length)
    co_return fail(Errc::kInvalid, "the ranges overlap");
  access_.read(in->file->attr());
  const InodeId target = out->file->ino();
  CO_TRY(co_await sendHeld(out->file->ino()));
  auto copied = co_await client::copyRange(std::move(in), inOffset, std::move(out), outOffset,
                                           length, clearSuid);
  leases_.changed(target);
  co_return copied;
}

}  // namespace cairn::client
