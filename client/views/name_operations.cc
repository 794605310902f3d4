// Operations on names. Names outside views, and ordinary names in them, are handed on.
#include "client/views/kv/names.h"
#include "client/views/mounted_views.h"
#include "client/views/state_directory.h"

namespace cairn::client::views {

Task<Result<Attr>> MountedViews::lookup(InodeId parent, std::string name) {
  if (lostInCrash(parent)) CO_TRY(co_await noted(below_->getattr(parent)));
  if (inView(parent)) {
    auto place = co_await find(parent, name);
    CO_TRY(place);
    if (*place) co_return co_await remember(std::move(**place));
  }
  co_return co_await noted(below_->lookup(parent, std::move(name)));
}

Task<Result<std::string>> MountedViews::spelling(InodeId dir, std::string name) {
  if (inView(dir)) co_return fail(Errc::kNotSupported);
  co_return co_await below_->spelling(dir, std::move(name));
}

Task<Result<std::string>> MountedViews::readlink(InodeId ino) {
  if (isDerived(ino)) co_return fail(Errc::kInvalid);
  co_return co_await below_->readlink(ino);
}

Task<Result<void>> MountedViews::mayMake(InodeId parent, std::string name, bool directory) {
  const ViewPtr view = viewAt(parent);
  auto place = co_await find(parent, name);
  if (place && *place) co_return fail(Errc::kExists);
  if (!place && place.error().code != Errc::kNotFound) co_return fail(place.error());
  if (!place || (directory && view && !view->engine->mayMakeDirectory(name)))
    co_return fail(Errc::kPermission, name + " cannot be made in a view");
  co_return {};
}

Task<Result<Attr>> MountedViews::mknod(InodeId parent, std::string name, uint32_t mode,
                                       uint64_t rdev, Maker maker) {
  if (inView(parent)) CO_TRY(co_await mayMake(parent, name, S_ISDIR(mode)));
  if (S_ISDIR(mode) && nests(parent, name))
    co_return co_await makeNested(viewAt(parent), std::move(name), mode, std::move(maker));
  co_return co_await below_->mknod(parent, std::move(name), mode, rdev, std::move(maker));
}

Task<Result<Attr>> MountedViews::mkdir(InodeId parent, std::string name, uint32_t mode,
                                       Maker maker) {
  return mknod(parent, std::move(name), S_IFDIR | (mode & 07777), 0, std::move(maker));
}

Task<Result<Attr>> MountedViews::symlink(InodeId parent, std::string name, std::string target,
                                         Maker maker) {
  if (inView(parent)) CO_TRY(co_await mayMake(parent, name, false));
  co_return co_await below_->symlink(parent, std::move(name), std::move(target), std::move(maker));
}

// A second name would let writes pass the engine.
Task<Result<Attr>> MountedViews::link(InodeId ino, InodeId newParent, std::string newName,
                                      Caller caller, std::shared_ptr<Handle> lock) {
  if (isShown(ino)) co_return fail(Errc::kCrossDevice);
  if (inView(newParent)) CO_TRY(co_await mayMake(newParent, newName, false));
  co_return co_await below_->link(ino, newParent, std::move(newName), std::move(caller),
                                  std::move(lock));
}

Task<Result<void>> MountedViews::removeShown(Place place, bool directory, Caller caller) {
  Engine& engine = *place.view->engine;
  if (inSnapshot(place.view->directory)) co_return fail(Errc::kReadOnly);
  if (place.item.file)
    CO_TRY(co_await engine.removeStored(place.path, caller));
  else
    CO_TRY(co_await engine.remove(place.path, directory));
  disownDrafts(place);
  if (place.item.file) co_return {};
  co_return co_await audit(Audited::kUnlinked, place.view->directory, place.path, caller);
}

Task<Result<void>> MountedViews::unlink(InodeId parent, std::string name, Caller caller,
                                        std::shared_ptr<Handle> lock, const Attr* victim) {
  if (inView(parent)) {
    auto place = co_await find(parent, name);
    CO_TRY(place);
    if (*place) co_return co_await removeShown(std::move(**place), false, std::move(caller));
  }
  co_return co_await below_->unlink(parent, std::move(name), std::move(caller), std::move(lock),
                                    victim);
}

Task<Result<void>> MountedViews::rmdir(InodeId parent, std::string name, Caller caller) {
  if (inView(parent)) {
    auto place = co_await find(parent, name);
    CO_TRY(place);
    if (*place) co_return co_await removeShown(std::move(**place), true, std::move(caller));
  }
  auto removed = co_await below_->rmdir(parent, name, caller);
  if (removed || removed.error().code != Errc::kNotEmpty) co_return removed;
  static constexpr bool kGivenUp = false;  // a killed caller must not leave the view closed
  co_return co_await removeIfEmpty(parent, std::move(name), caller).unless(kGivenUp);
}

// After EXDEV, mv(1) removes the target and copies.
Task<Result<void>> MountedViews::rename(InodeId parent, std::string name, InodeId newParent,
                                        std::string newName, uint32_t flags, Caller caller,
                                        std::shared_ptr<Handle> lock, const Attr* victim) {
  const auto from = managedAt(parent, name), to = managedAt(newParent, newName);
  if (!from && inView(parent)) CO_TRY(co_await checkOrdinary(parent, name));
  if (!to && inView(newParent)) CO_TRY(co_await checkOrdinary(newParent, newName));
  if (!from && !to) {
    InodeId nested;  // a view that enters a collection
    if (nests(parent, name) != nests(newParent, newName)) {
      auto source = co_await below_->lookup(parent, name);
      CO_TRY(source);
      // A view moves whole, but a batch needs the ordinary files that a copy gives.
      const bool whole = source->view && !isShown(newParent);
      if ((S_ISDIR(source->mode) && !whole) || (flags & RENAME_EXCHANGE) != 0)
        co_return fail(Errc::kCrossDevice);
      if (source->view && nests(parent, name))
        CO_TRY(co_await recordView(source->ino, caller));
      else if (source->view)
        nested = source->ino;
    }
    CO_TRY(co_await below_->rename(parent, std::move(name), newParent, std::move(newName), flags,
                                   caller, std::move(lock), victim));
    if (const ViewPtr view = viewAt(nested); view && view->kind == kDocumentsKind)
      (void)co_await below_->removexattr(root(), recordOf(nested), caller);  // it is only listed
    co_return {};
  }
  if ((flags & ~RENAME_NOREPLACE) != 0) co_return fail(Errc::kInvalid);
  const ViewPtr view = to ? to->view : viewAt(newParent);
  if (from && from->view != view) {
    if (to) CO_TRY(co_await checkCopy(*from, *to, std::move(caller)));
    co_return fail(Errc::kCrossDevice);
  }
  if (inSnapshot(view->directory) || (!from && inSnapshot(parent))) co_return fail(Errc::kReadOnly);
  const RenameRequest request{.fromDirectory = from ? InodeId{} : parent,
                              .from = from ? from->path : name,
                              .to = to ? to->path : newName,
                              .noReplace = flags != 0,
                              .caller = std::move(caller)};
  const bool copies = kv::isBackupName(request.to, request.from);
  if (from) CO_TRY(co_await flushDrafts(*from, copies || !to));
  CO_TRY(co_await view->engine->rename(request));
  if (from && request.from == request.to) co_return {};
  if (to) disownDrafts(*to);
  if (from && !copies) co_await moveDrafts(*from, request.to);
  co_return {};
}

Task<Result<void>> MountedViews::recordView(InodeId directory, Caller caller) {
  auto mark = co_await below_->getxattr(directory, std::string(kViewMark));
  CO_TRY(mark);
  co_return co_await below_->setxattr(root(), recordOf(directory), *mark, 0, false, caller);
}

Task<Result<void>> MountedViews::checkCopy(Place from, Place to, Caller caller) {
  Engine& engine = *from.view->engine;
  auto item = co_await engine.find(from.path);
  CO_TRY(item);
  if (!item->file && item->version == 0) co_return {};  // neither a document nor a key
  auto opened = co_await engine.openManaged({from.path,
                                             *item,
                                             O_RDONLY | O_NOATIME,
                                             0,
                                             {caller.uid, caller.gid, 0, caller},
                                             draftBytes_});
  CO_TRY(opened);
  auto text = co_await opened->open->read(0, static_cast<uint32_t>(opened->item.size));
  co_await opened->open->released();
  CO_TRY(text);
  co_return co_await to.view->engine->checkContent(to.path, std::move(*text));
}

Task<Result<void>> MountedViews::checkOrdinary(InodeId parent, std::string name) {
  if (isDerived(parent)) co_return fail(Errc::kCrossDevice);
  auto place = co_await find(parent, std::move(name));
  CO_TRY(place);
  if (*place) co_return fail(Errc::kCrossDevice);
  co_return {};
}

}  // namespace cairn::client::views
