// Operations on names and files. What is not derived is handed on.
#include <fcntl.h>

#include "client/views/mounted_views.h"

namespace cairn::client::views {

namespace {
constexpr const char* kFixed = "what a view derives from its data cannot be changed so";
}

// ---- Names ----

Task<Result<Attr>> MountedViews::lookup(InodeId parent, std::string name) {
  if (isDerived(parent) || viewAt(parent)) {
    bool below = false;
    auto place = co_await derivedAt(parent, name, below);
    if (place) co_return co_await attrOf(std::move(*place));
    if (!below) co_return fail(place.error());
  }
  co_return co_await noted(below_->lookup(parent, std::move(name)));
}

Task<Result<Attr>> MountedViews::getattr(InodeId ino, bool toRead) {
  if (!isDerived(ino)) co_return co_await noted(below_->getattr(ino, toRead));
  auto place = placeOf(ino);
  CO_TRY(place);
  co_return co_await attrOf(std::move(*place));
}

// Times and sizes of what takes input are not kept: `touch` and `>` do no harm.
Task<Result<Attr>> MountedViews::setattr(InodeId ino, AttrChange change) {
  if (!isDerived(ino)) co_return co_await below_->setattr(ino, std::move(change));
  auto place = placeOf(ino);
  CO_TRY(place);
  auto item = co_await place->view->engine->find(place->path);
  CO_TRY(item);
  if (!item->takesInput || change.mode || change.uid || change.gid)
    co_return fail(Errc::kPermission, kFixed);
  co_return co_await attrOf(std::move(*place));
}

Task<Result<std::string>> MountedViews::readlink(InodeId ino) {
  if (isDerived(ino)) co_return fail(Errc::kInvalid);
  co_return co_await below_->readlink(ino);
}

Task<Result<Attr>> MountedViews::mknod(InodeId parent, std::string name, uint32_t mode,
                                       uint64_t rdev, Maker maker) {
  if (isDerived(parent) || viewAt(parent)) CO_TRY(co_await mayMake(parent, name, S_ISDIR(mode)));
  co_return co_await below_->mknod(parent, std::move(name), mode, rdev, maker);
}

Task<Result<Attr>> MountedViews::mkdir(InodeId parent, std::string name, uint32_t mode,
                                       Maker maker) {
  return mknod(parent, std::move(name), S_IFDIR | (mode & 07777), 0, maker);
}

Task<Result<Attr>> MountedViews::symlink(InodeId parent, std::string name, std::string target,
                                         Maker maker) {
  if (isDerived(parent) || viewAt(parent)) CO_TRY(co_await mayMake(parent, name, false));
  co_return co_await below_->symlink(parent, std::move(name), std::move(target), maker);
}

Task<Result<Attr>> MountedViews::link(InodeId ino, InodeId newParent, std::string newName,
                                      Caller caller, std::shared_ptr<Handle> lock) {
  if (isDerived(ino)) co_return fail(Errc::kCrossDevice);
  if (isDerived(newParent) || viewAt(newParent))
    CO_TRY(co_await mayMake(newParent, newName, false));
  co_return co_await below_->link(ino, newParent, std::move(newName), caller, std::move(lock));
}

Task<Result<void>> MountedViews::removeDerived(Place place, bool directory, Caller caller) {
  CO_TRY(co_await place.view->engine->remove(place.path, directory));
  co_return co_await audit(Audited::kUnlinked, place.view->directory, place.path, caller);
}

Task<Result<void>> MountedViews::unlink(InodeId parent, std::string name, Caller caller,
                                        std::shared_ptr<Handle> lock) {
  if (isDerived(parent) || viewAt(parent)) {
    bool below = false;
    auto place = co_await derivedAt(parent, name, below);
    if (place) co_return co_await removeDerived(std::move(*place), false, caller);
    if (!below) co_return fail(place.error());
  }
  co_return co_await below_->unlink(parent, std::move(name), caller, std::move(lock));
}

Task<Result<void>> MountedViews::rmdir(InodeId parent, std::string name, Caller caller) {
  if (isDerived(parent) || viewAt(parent)) {
    bool below = false;
    auto place = co_await derivedAt(parent, name, below);
    if (place) co_return co_await removeDerived(std::move(*place), true, caller);
    if (!below) co_return fail(place.error());
  }
  auto removed = co_await below_->rmdir(parent, name, caller);
  if (removed || removed.error().code != Errc::kNotEmpty) co_return removed;
  co_return co_await removeIfEmpty(parent, std::move(name), caller);
}

Task<Result<void>> MountedViews::rename(InodeId parent, std::string name, InodeId newParent,
                                        std::string newName, uint32_t flags, Caller caller,
                                        std::shared_ptr<Handle> lock) {
  for (const auto& [directory, entry] :
       {std::pair(parent, &name), std::pair(newParent, &newName)}) {
    if (!isDerived(directory) && !viewAt(directory)) continue;
    bool below = false;
    auto place = co_await derivedAt(directory, *entry, below);
    // mv(1) copies then.
    if (place) co_return fail(Errc::kCrossDevice);
    if (!below) co_return fail(place.error());
  }
  co_return co_await below_->rename(parent, std::move(name), newParent, std::move(newName), flags,
                                    caller, std::move(lock));
}

// ---- Extended attributes ----

Task<Result<std::string>> MountedViews::getxattr(InodeId ino, std::string name) {
  if (isDerived(ino)) co_return fail(Errc::kNoAttribute);
  co_return co_await below_->getxattr(ino, std::move(name));
}

// The mark is not listed: a copy with all attributes would become a view, and hide what it copied.
Task<Result<std::vector<std::string>>> MountedViews::listxattr(InodeId ino) {
  if (isDerived(ino)) co_return std::vector<std::string>{};
  auto names = co_await below_->listxattr(ino);
  if (names)
    std::erase_if(*names, [](const std::string& name) {
      return name == kViewMark || name.starts_with(kViewRecord);
    });
  co_return names;
}

Task<Result<void>> MountedViews::setxattr(InodeId ino, std::string name, std::string value,
                                          uint32_t flags, bool dropSgid, Caller caller) {
  if (isDerived(ino)) co_return fail(Errc::kNotSupported, kFixed);
  if (name != kViewMark)
    co_return co_await below_->setxattr(ino, std::move(name), std::move(value), flags, dropSgid,
                                        caller);
  if (!value.empty()) co_return co_await makeView(ino, std::move(value), caller);
  if (!viewAt(ino)) co_return fail(Errc::kInvalid, "it is no view");
  co_return co_await removeView(ino, caller);
}

Task<Result<void>> MountedViews::removexattr(InodeId ino, std::string name, Caller caller) {
  if (isDerived(ino)) co_return fail(Errc::kNoAttribute);
  if (name == kViewMark && viewAt(ino))
    co_return fail(Errc::kPermission, "a view goes with its directory: cairn view rm");
  co_return co_await below_->removexattr(ino, std::move(name), caller);
}

// ---- Files ----

Task<Result<Filesystem::Opened>> MountedViews::open(InodeId ino, int flags, bool clearSuid,
                                                    Caller caller) {
  if (!isDerived(ino)) co_return co_await below_->open(ino, flags, clearSuid, caller);
  auto place = placeOf(ino);
  CO_TRY(place);
  auto directory = co_await directoryOf(*place->view);
  CO_TRY(directory);
  auto item = co_await place->view->engine->find(place->path);
  CO_TRY(item);
  if (item->directory) co_return fail(Errc::kIsDirectory);
  if (!item->takesInput && ((flags & O_ACCMODE) != O_RDONLY || (flags & O_TRUNC) != 0))
    co_return fail(Errc::kPermission, kFixed);
  if (directory->watched && (flags & O_ACCMODE) != O_WRONLY)
    CO_TRY(co_await audit(Audited::kRead, directory->ino, place->path, caller));
  auto opened = co_await place->view->engine->open(place->path);
  CO_TRY(opened);
  auto derived = std::make_shared<OpenDerived>(*place, std::move(*opened));
  co_return Opened{.attr = describe(*place, *item, *directory),
                   .handle = std::shared_ptr<Handle>(nullptr, HandleOf{std::move(derived)}),
                   .dataUnchanged = false,
                   .direct = true};
}

Task<Result<Filesystem::Opened>> MountedViews::create(InodeId parent, std::string name,
                                                      uint32_t mode, Maker maker, int flags) {
  if (isDerived(parent) || viewAt(parent)) {
    auto may = co_await mayMake(parent, name, false);
    // The kernel takes ESTALE for a reason to look again.
    if (!may && may.error().code == Errc::kExists && (flags & O_EXCL) == 0)
      co_return fail(Errc::kStale);
    CO_TRY(may);
  }
  co_return co_await below_->create(parent, std::move(name), mode, maker, flags);
}

Task<Result<Filesystem::Opened>> MountedViews::tmpfile(InodeId parent, uint32_t mode, Maker maker,
                                                       int flags) {
  if (isDerived(parent)) co_return fail(Errc::kNotSupported);
  co_return co_await below_->tmpfile(parent, mode, maker, flags);
}

Task<Result<std::vector<Buffer>>> MountedViews::read(std::shared_ptr<Handle> h, uint64_t offset,
                                                     uint32_t length, Reading how) {
  auto open = derived(h);
  if (!open) co_return co_await below_->read(std::move(h), offset, length, how);
  auto text = co_await open->item->read(offset, length);
  CO_TRY(text);
  std::vector<Buffer> parts;
  parts.push_back(
      env_.buffers.copyOf({reinterpret_cast<const uint8_t*>(text->data()), text->size()}));
  co_return parts;
}

Task<Result<void>> MountedViews::write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                                       Writing how) {
  auto open = derived(h);
  if (!open) co_return co_await below_->write(std::move(h), offset, std::move(data), how);
  co_return co_await open->item->write(std::move(data));
}

Task<Result<void>> MountedViews::flush(std::shared_ptr<Handle> h) {
  if (auto open = derived(h)) co_return open->item->closeError();
  co_return co_await below_->flush(std::move(h));
}

Task<Result<void>> MountedViews::fsync(std::shared_ptr<Handle> h) {
  if (derived(h)) co_return Result<void>{};  // each write is durable when it is answered
  co_return co_await below_->fsync(std::move(h));
}

Task<Result<void>> MountedViews::fdatasync(std::shared_ptr<Handle> h) {
  if (derived(h)) co_return Result<void>{};
  co_return co_await below_->fdatasync(std::move(h));
}

Task<Result<void>> MountedViews::fsyncInode(InodeId ino) {
  if (isDerived(ino)) co_return Result<void>{};
  co_return co_await below_->fsyncInode(ino);
}

Task<void> MountedViews::release(std::shared_ptr<Handle> h) {
  if (auto open = derived(h)) co_return co_await open->item->released();
  co_await below_->release(std::move(h));
}

Task<Result<void>> MountedViews::fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                                           uint64_t length) {
  if (derived(h)) co_return fail(Errc::kNotSupported, kFixed);
  co_return co_await below_->fallocate(std::move(h), mode, offset, length);
}

// There are no holes.
Task<Result<uint64_t>> MountedViews::seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) {
  auto open = derived(h);
  if (!open) co_return co_await below_->seek(std::move(h), offset, whence);
  auto item = co_await open->place.view->engine->find(open->place.path);
  CO_TRY(item);
  if (offset >= item->size) co_return fail(Errc::kNoAttribute);
  co_return whence == SEEK_DATA ? offset : item->size;
}

Task<Result<uint64_t>> MountedViews::copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                               std::shared_ptr<Handle> out, uint64_t outOffset,
                                               uint64_t length) {
  // The kernel copies by reading and writing then.
  if (derived(in) || derived(out)) co_return fail(Errc::kCrossDevice);
  co_return co_await below_->copyRange(std::move(in), inOffset, std::move(out), outOffset, length);
}

// ---- Locks ----

Task<Result<void>> MountedViews::lock(std::shared_ptr<Handle> h, LockRequest what,
                                      std::shared_ptr<LockWait> wait) {
  if (derived(h)) co_return fail(Errc::kNoLocks, "derived files take no locks");
  co_return co_await below_->lock(std::move(h), what, std::move(wait));
}

Task<Result<LockPiece>> MountedViews::testLock(std::shared_ptr<Handle> h, LockRequest what) {
  if (derived(h)) co_return LockPiece{};
  co_return co_await below_->testLock(std::move(h), what);
}

Task<void> MountedViews::unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) {
  if (!derived(h)) co_await below_->unlockRanges(std::move(h), owner);
}

}  // namespace cairn::client::views
