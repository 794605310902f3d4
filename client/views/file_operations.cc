// Operations on open files. Those of ordinary files are handed on.
#include "client/views/draft.h"
#include "client/views/mounted_views.h"
#include "client/views/state_directory.h"

namespace cairn::client::views {

// ---- Opening ----

std::vector<MountedViews::OpenPtr> MountedViews::openFilesOf(InodeId ino) const {
  std::vector<OpenPtr> files;
  for (auto [at, end] = open_.equal_range(ino); at != end; ++at) files.push_back(at->second);
  return files;
}

Filesystem::Opened MountedViews::handOut(Attr attr, OpenShown file) {
  const auto open = std::make_shared<OpenShown>(std::move(file));
  open_.emplace(open->ino, open);
  return {.attr = attr, .handle = std::shared_ptr<Handle>(nullptr, HandleOf{open}), .direct = true};
}

Task<Result<OpenedItem>> MountedViews::openItem(InodeId ino, OpenRequest request) {
  auto place = co_await currentPlace(ino);
  CO_TRY(place);
  Engine& engine = *place->view->engine;
  request.item = place->item;
  if (engine.manages(place->path)) {
    // Without O_TRUNC a draft begins with the old version, whose room is reserved during the read.
    const bool loads = request.writes() && (request.flags & O_TRUNC) == 0 &&
                       (place->item.file || place->item.version != 0);
    const uint64_t reserved = loads ? place->item.size : 0;
    if (loads) CO_TRY(checkDraftBytes(*draftBytes_ + reserved));
    *draftBytes_ += reserved;
    auto managed = co_await engine.openManaged(std::move(request));
    *draftBytes_ -= reserved;
    co_return managed;
  }
  auto opened = co_await engine.open(place->path);
  CO_TRY(opened);
  place->item.size = (*opened)->ownSize().value_or(place->item.size);
  co_return OpenedItem{place->item, std::move(*opened)};
}

Task<Result<Filesystem::Opened>> MountedViews::open(InodeId ino, int flags, bool clearSuid,
                                                    Caller caller) {
  if (!isShown(ino)) co_return co_await below_->open(ino, flags, clearSuid, std::move(caller));
  auto place = placeOf(ino);
  CO_TRY(place);
  auto directory = co_await directoryOf(*place->view);
  CO_TRY(directory);
  // The kernel names only the thread. A derived file that changes can show stored files, and its
  // engine then checks the caller's rights to them.
  if (caller.uid == Caller::kUnknown && describeCaller && isDerived(ino) &&
      place->item.takesInput && place->item.version == 0)
    caller = describeCaller(std::move(caller));
  const OpenRequest request{place->path, place->item, flags, 0, {caller.uid, caller.gid, 0, caller},
                            draftBytes_};
  const bool writes = request.writes();
  if (place->item.directory) co_return fail(Errc::kIsDirectory);
  if (writes && inSnapshot(directory->ino)) co_return fail(Errc::kReadOnly);
  if (writes) CO_TRY(allowDraft());
  if (writes && !place->item.takesInput)
    co_return fail(Errc::kPermission, "the view derives this file from its data");
  if (isDerived(ino) && directory->watched && (flags & O_ACCMODE) != O_WRONLY)
    CO_TRY(co_await audit(Audited::kRead, directory->ino, place->path, caller));
  auto opened = co_await onStored<OpenedItem>(ino, [&](InodeId) { return openItem(ino, request); });
  CO_TRY(opened);
  if (opened->item.version != 0 && (flags & O_ACCMODE) != O_WRONLY)
    pinVersion(ino, *opened, writes);
  co_return handOut(describe(ino, opened->item, *directory),
                    {ino, std::move(*place), std::move(opened->open), !writes});
}

// The path can get a newer version between lookup and open, but fstat(2) names only the inode. So
// all readers of one inode get the same version, and the inode has the attributes of that one.
// The version's number never rises under an open file: a conditional write would lose an update.
void MountedViews::pinVersion(InodeId ino, OpenedItem& opened, bool writes) {
  const auto place = places_.find(ino);
  if (place == places_.end()) return;
  for (const OpenPtr& other : openFilesOf(ino)) {
    opened.item.version = place->second.item.version;
    if (!other->readOnly) continue;
    if (!writes) opened = {place->second.item, other->item};
    return;
  }
  place->second.item = opened.item;
}

Task<Result<Filesystem::Opened>> MountedViews::create(InodeId parent, std::string name,
                                                      uint32_t mode, Maker maker, int flags) {
  if (auto place = managedAt(parent, name))
    co_return co_await createManaged(std::move(*place), mode, std::move(maker), flags);
  if (inView(parent)) {
    auto may = co_await mayMake(parent, name, false);
    // The kernel takes ESTALE for a reason to look again.
    if (!may && may.error().code == Errc::kExists && (flags & O_EXCL) == 0)
      co_return fail(Errc::kStale);
    CO_TRY(may);
  }
  co_return co_await below_->create(parent, std::move(name), mode, std::move(maker), flags);
}

Task<Result<Filesystem::Opened>> MountedViews::createManaged(Place place, uint32_t mode,
                                                             Maker maker, int flags) {
  if (inSnapshot(place.view->directory)) co_return fail(Errc::kReadOnly);
  CO_TRY(allowDraft());
  auto directory = co_await directoryOf(*place.view);
  CO_TRY(directory);
  auto opened = co_await place.view->engine->openManaged(
      {place.path, std::nullopt, flags, mode, std::move(maker), draftBytes_});
  CO_TRY(opened);
  place.item = opened->item;
  place.created = true;
  const InodeId ino =
      place.item.file ? place.item.file->ino : InodeId(env_.random.next() | kDerivedBit);
  places_[ino] = place;
  noteStored(ino);
  Attr attr = describe(ino, place.item, *directory);
  attr.nlink = 1;
  co_return handOut(attr, {ino, std::move(place), std::move(opened->open)});
}

Task<Result<Filesystem::Opened>> MountedViews::tmpfile(InodeId parent, uint32_t mode, Maker maker,
                                                       int flags) {
  if (isDerived(parent)) co_return fail(Errc::kNotSupported);
  co_return co_await below_->tmpfile(parent, mode, std::move(maker), flags);
}

// ---- Data ----

std::optional<uint64_t> MountedViews::ownSize(const std::shared_ptr<Handle>& h) const {
  const auto open = shown(h);
  return open ? open->item->ownSize() : std::nullopt;
}

Task<Result<std::vector<Buffer>>> MountedViews::read(std::shared_ptr<Handle> h, uint64_t offset,
                                                     uint32_t length, Reading how) {
  const auto open = shown(h);
  if (!open) co_return co_await below_->read(std::move(h), offset, length, how);
  // All open files of the inode share the pages, and must not see a draft.
  if (how.intoPages && !open->readOnly) co_return fail(Errc::kNotSupported);
  auto text = co_await open->item->read(offset, length);
  CO_TRY(text);
  std::vector<Buffer> parts;
  parts.push_back(
      env_.buffers.copyOf({reinterpret_cast<const uint8_t*>(text->data()), text->size()}));
  co_return parts;
}

Task<Result<void>> MountedViews::write(std::shared_ptr<Handle> h, uint64_t offset, Buffer data,
                                       Writing how) {
  const auto open = shown(h);
  if (!open)
    co_return co_await below_->write(std::move(h), offset, std::move(data), std::move(how));
  if (how.fromMapping) co_return fail(Errc::kNotSupported);
  CO_TRY(allowDraft());
  if ((how.flags.value_or(0) & O_APPEND) != 0)
    co_return co_await open->item->write(std::move(data));
  co_return co_await open->item->writeAt(offset, std::move(data));
}

Task<Result<void>> MountedViews::fallocate(std::shared_ptr<Handle> h, int mode, uint64_t offset,
                                           uint64_t length, bool clearSuid) {
  if (shown(h)) co_return fail(Errc::kNotSupported);
  co_return co_await below_->fallocate(std::move(h), mode, offset, length, clearSuid);
}

// The files of a view have no holes.
Task<Result<uint64_t>> MountedViews::seek(std::shared_ptr<Handle> h, uint64_t offset, int whence) {
  const auto open = shown(h);
  if (!open) co_return co_await below_->seek(std::move(h), offset, whence);
  auto attr = co_await getattr(open->ino, false);
  CO_TRY(attr);
  const uint64_t size = open->item->ownSize().value_or(attr->size);
  if (offset >= size) co_return fail(Errc::kNoAttribute);
  co_return whence == SEEK_DATA ? offset : size;
}

// After EXDEV the kernel copies, up to the size that it knows. That size can be a draft's, and
// would tear the copy of a writable file. After EINVAL, cp(1) and cat(1) read to the end.
Task<Result<uint64_t>> MountedViews::copyRange(std::shared_ptr<Handle> in, uint64_t inOffset,
                                               std::shared_ptr<Handle> out, uint64_t outOffset,
                                               uint64_t length, bool clearSuid) {
  const auto source = shown(in);
  if (source && source->place.item.takesInput) co_return fail(Errc::kInvalid);
  if (source || shown(out)) co_return fail(Errc::kCrossDevice);
  co_return co_await below_->copyRange(std::move(in), inOffset, std::move(out), outOffset, length,
                                       clearSuid);
}

// ---- Committing ----

Task<Result<void>> MountedViews::save(OpenPtr open, bool sync) {
  const bool commits = open->item->unsaved();
  CO_TRY(co_await (sync ? open->item->sync() : open->item->flush()));
  if (const auto place = places_.find(open->ino); place != places_.end() && open->place.created)
    place->second.item = open->item->saved().value_or(place->second.item);
  // The commit of a stored file changes the times of its directory.
  if (commits && open->place.item.file && onForget)
    co_await onForget(open->place.view->directory, Cached::kAttributes);
  co_return {};
}

std::vector<MountedViews::OpenPtr> MountedViews::draftsAt(const Place& place) const {
  std::vector<OpenPtr> drafts;
  for (const auto& [ino, open] : open_)
    if (!open->readOnly && !open->nameless && open->place.view == place.view &&
        open->place.path == place.path)
      drafts.push_back(open);
  return drafts;
}

// A program can rename its temporary file before it closes it.
Task<Result<void>> MountedViews::flushDrafts(Place place, bool onlyCreated) {
  for (const OpenPtr& open : draftsAt(place))
    if (open->place.created || (!onlyCreated && open->item->unsaved()))
      CO_TRY(co_await save(open, false));
  co_return {};
}

void MountedViews::disownDrafts(const Place& place) {
  for (const OpenPtr& open : draftsAt(place)) open->nameless = true;
}

Task<void> MountedViews::moveDrafts(Place from, std::string to) {
  for (const OpenPtr& open : draftsAt(from)) {
    open->place.path = to;
    co_await open->item->renamed(to);
  }
}

Task<Result<void>> MountedViews::flush(std::shared_ptr<Handle> h) {
  return shown(h) ? save(shown(h), false) : below_->flush(std::move(h));
}

Task<Result<void>> MountedViews::fsync(std::shared_ptr<Handle> h) {
  return shown(h) ? save(shown(h), true) : below_->fsync(std::move(h));
}

Task<Result<void>> MountedViews::fdatasync(std::shared_ptr<Handle> h) {
  return shown(h) ? save(shown(h), true) : below_->fdatasync(std::move(h));
}

Task<Result<void>> MountedViews::fsyncInode(InodeId ino) {
  if (isDerived(ino)) co_return {};
  co_return co_await below_->fsyncInode(ino);
}

Task<void> MountedViews::release(std::shared_ptr<Handle> h) {
  const auto open = shown(h);
  if (!open) co_return co_await below_->release(std::move(h));
  const auto [first, end] = open_.equal_range(open->ino);
  const auto entry = std::find_if(first, end, [&](const auto& e) { return e.second == open; });
  if (entry == end) co_return;
  open_.erase(entry);
  AsyncMutex::Guard releasing;
  if (open->item->unsaved()) releasing = co_await open->place.view->releasing.lock();
  static constexpr bool kGivenUp = false;  // the commit goes on if the mount ends meanwhile
  co_await open->item->released().unless(kGivenUp);
}

// ---- Locks ----

// A lock belongs to an inode, so it would exclude nothing after the next commit.
Task<Result<void>> MountedViews::lock(std::shared_ptr<Handle> h, LockRequest what,
                                      std::shared_ptr<LockWait> wait) {
  if (shown(h))
    co_return fail(Errc::kNoLocks,
                   "this file of a view cannot be locked: lock an ordinary file instead");
  co_return co_await below_->lock(std::move(h), what, std::move(wait));
}

Task<Result<LockPiece>> MountedViews::testLock(std::shared_ptr<Handle> h, LockRequest what) {
  if (shown(h)) co_return LockPiece{};
  co_return co_await below_->testLock(std::move(h), what);
}

Task<void> MountedViews::unlockRanges(std::shared_ptr<Handle> h, uint64_t owner) {
  if (!shown(h)) co_await below_->unlockRanges(std::move(h), owner);
}

}  // namespace cairn::client::views
