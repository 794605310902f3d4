// Attributes and extended attributes. Those of ordinary files are handed on.
#include <algorithm>

#include "client/core/acl.h"
#include "client/views/mounted_views.h"

namespace cairn::client::views {

namespace {

Task<Result<void>> keepAttr(Task<Result<Attr>> task, Attr& kept) {
  auto attr = co_await std::move(task);
  CO_TRY(attr);
  kept = *attr;
  co_return {};
}

// True if the kernel's check of the caller's rights to `checked` also holds for `current`.
Task<Result<bool>> givesSameRights(Filesystem& fs, Attr checked, Attr current, bool ownerOnly) {
  // If the inode is gone, its attributes at the last lookup count.
  auto fresh = co_await keepAttr(fs.getattr(checked.ino), checked);
  if (!fresh && fresh.error().code != Errc::kStale) co_return fail(fresh.error());
  if (checked.uid != current.uid) co_return false;
  if (ownerOnly) co_return true;
  if (checked.gid != current.gid || checked.mode != current.mode) co_return false;
  auto checkedAcl = co_await readAcl(fs, checked.ino, kAccessAcl);
  if (!checkedAcl && checkedAcl.error().code == Errc::kStale) co_return true;
  CO_TRY(checkedAcl);
  auto currentAcl = co_await readAcl(fs, current.ino, kAccessAcl);
  CO_TRY(currentAcl);
  co_return *checkedAcl == *currentAcl;
}

}  // namespace

Task<Result<void>> MountedViews::changeMetadata(InodeId ino, MetadataChange change) {
  if (const auto place = placeOf(ino); place && !place->item.directory && change.inherited)
    co_return co_await place->view->engine->betweenCommits(
        [&] { return changeVersions(ino, change); });
  CO_TRY(co_await onStored<void>(ino, change.apply));
  co_return co_await announce(ino, change);
}

// A commit may have replaced the file since the kernel's lookup. The request does not tell chmod(2)
// from fchmod(2), so the change goes to both versions.
Task<Result<void>> MountedViews::changeVersions(InodeId ino, const MetadataChange& change) {
  auto place = placeOf(ino);
  CO_TRY(place);
  const Attr named = *place->item.file;
  Result<Attr> current = named;
  if (!place->created) current = co_await below_->lookup(place->view->directory, place->path);
  if (!current && current.error().code != Errc::kNotFound) co_return fail(current.error());
  const bool replaced = current && current->ino != named.ino;
  Result<bool> follows = false;
  if (replaced) follows = co_await givesSameRights(*below_, named, *current, change.ownerOnly);
  CO_TRY(follows);
  if (*follows) {
    CO_TRY(co_await change.apply(current->ino));
    (void)co_await change.apply(named.ino);  // it may be gone, or have other extended attributes
  } else {
    // After ESTALE the kernel looks the name up again. A draft needs the change for its commit.
    const auto files = openFilesOf(ino);
    if (replaced ? std::ranges::all_of(files, &OpenShown::readOnly) : !current && files.empty())
      co_return fail(Errc::kStale);
    CO_TRY(co_await change.apply(named.ino));
  }
  co_return co_await announce(ino, change);
}

Task<Result<void>> MountedViews::announce(InodeId ino, const MetadataChange& change) {
  for (const auto& open : openFilesOf(ino)) CO_TRY(co_await change.announce(*open->item));
  co_return {};
}

Task<Result<Attr>> MountedViews::getattr(InodeId ino, bool toRead) {
  if (!isShown(ino)) co_return co_await noted(below_->getattr(ino, toRead));
  if (!isDerived(ino)) {
    auto attr = co_await onStored<Attr>(ino, [this](InodeId i) { return below_->getattr(i); });
    if (attr) attr->ino = ino;
    co_return attr;
  }
  auto place = co_await currentPlace(ino);
  CO_TRY(place);
  auto directory = co_await directoryOf(*place->view);
  CO_TRY(directory);
  co_return describe(ino, place->item, *directory);
}

Task<Result<Attr>> MountedViews::setattr(InodeId ino, AttrChange change) {
  if (!isShown(ino)) {
    auto changed = co_await below_->setattr(ino, std::move(change));
    co_await forgetDerived(ino);
    co_return changed;
  }
  auto place = placeOf(ino);
  CO_TRY(place);
  auto attr = co_await getattr(ino, false);
  CO_TRY(attr);
  // Tools repeat the owner and the mode that a file has. A derived file keeps no times.
  if (isDerived(ino) &&
      (!place->item.takesInput ||
       change.mode.value_or(attr->mode & 07777) != (attr->mode & 07777) ||
       change.uid.value_or(attr->uid) != attr->uid || change.gid.value_or(attr->gid) != attr->gid))
    co_return fail(Errc::kPermission, "a derived file has the owner and the mode of its view");
  if (change.size) {
    CO_TRY(co_await truncate(ino, change));
  } else if (!isDerived(ino)) {
    CO_TRY(co_await changeMetadata(
        ino, {.apply = [&](InodeId i) { return keepAttr(below_->setattr(i, change), *attr); },
              .announce = [&](OpenItem& open) { return open.attributesChanged(change); },
              .inherited = change.mode || change.uid || change.gid}));
    attr->ino = ino;
  }
  co_return attr;
}

// An engine must be able to rewrite the files of its view.
Task<Result<void>> MountedViews::protect(InodeId ino, Protection protection, Caller caller) {
  if (isShown(ino)) co_return fail(Errc::kNotSupported, "the files of a view cannot be protected");
  co_return co_await below_->protect(ino, protection, std::move(caller));
}

Task<Result<void>> MountedViews::truncate(InodeId ino, AttrChange change) {
  CO_TRY(allowDraft());
  if (const auto through = shown(change.through))
    co_return co_await through->item->resize(*change.size);
  if (change.through && lastKnownAttr(*change.through).ino != ino)
    co_return fail(Errc::kStale);  // the file was opened before a crash
  auto opened = co_await open(ino, O_WRONLY, false, change.caller);
  CO_TRY(opened);
  auto done = co_await shown(opened->handle)->item->resize(*change.size);
  if (done) done = co_await fsync(opened->handle);
  co_await release(opened->handle);
  co_return done;
}

Task<Result<std::string>> MountedViews::derivedAcl(InodeId ino) {
  auto place = placeOf(ino);
  CO_TRY(place);
  View& view = *place->view;
  auto directory = co_await directoryOf(view);
  CO_TRY(directory);
  if (!cacheBelow_.stillTrue(view.directory, view.aclStamp)) {
    const Stamp before = cacheBelow_.stamp(view.directory);
    auto acl = co_await readAcl(*below_, view.directory, kAccessAcl);
    CO_TRY(acl);
    view.acl = std::move(*acl);
    view.aclStamp = before;
  }
  if (view.acl.empty()) co_return fail(Errc::kNoAttribute);
  co_return aclWithMode(view.acl, describe(ino, place->item, *directory).mode);
}

Task<Result<std::string>> MountedViews::getxattr(InodeId ino, std::string name) {
  if (!isShown(ino)) co_return co_await below_->getxattr(ino, std::move(name));
  if (!isDerived(ino))
    co_return co_await onStored<std::string>(ino,
                                             [&](InodeId i) { return below_->getxattr(i, name); });
  if (name == kAccessAcl) co_return co_await derivedAcl(ino);
  auto place = placeOf(ino);
  CO_TRY(place);
  co_return co_await place->view->engine->attribute(place->path, place->item, std::move(name));
}

// The mark is not listed: a copy with all attributes would become a view, and hide its files.
Task<Result<std::vector<std::string>>> MountedViews::listxattr(InodeId ino) {
  using Names = std::vector<std::string>;
  if (isDerived(ino)) co_return Names{};
  auto names = co_await onStored<Names>(ino, [this](InodeId i) { return below_->listxattr(i); });
  if (names)
    std::erase_if(*names, [](const std::string& name) {
      return name == kViewMark || name.starts_with(kViewRecord);
    });
  co_return names;
}

Task<Result<void>> MountedViews::setDerivedAttribute(InodeId ino, std::string name,
                                                     std::optional<std::string> value) {
  if (name == kAccessAcl) {
    // Tools repeat the ACL that a file has.
    const auto acl = co_await derivedAcl(ino);
    if (acl && *acl == value) co_return {};
    if (acl) co_return fail(Errc::kNotSupported, "a derived file has the ACL of its view");
  }
  auto place = placeOf(ino);
  CO_TRY(place);
  co_return co_await place->view->engine->setAttribute(place->path, std::move(name),
                                                       std::move(value));
}

Task<Result<void>> MountedViews::setxattr(InodeId ino, std::string name, std::string value,
                                          uint32_t flags, bool dropSgid, Caller caller) {
  if (isDerived(ino))
    co_return co_await setDerivedAttribute(ino, std::move(name), std::move(value));
  if (name != kViewMark) {
    auto set = co_await changeMetadata(
        ino,
        {.apply =
             [&](InodeId i) { return below_->setxattr(i, name, value, flags, dropSgid, caller); },
         .announce = [&](OpenItem& open) { return open.xattrChanged(name, value, caller); },
         .ownerOnly = !name.starts_with("user.")});
    co_await forgetDerived(ino);  // an access control list changes the mode
    co_return set;
  }
  if (value.empty()) co_return fail(Errc::kInvalid, "the kind of view is missing");
  if (value != kDeleteView) co_return co_await makeView(ino, std::move(value), caller);
  if (!viewAt(ino)) co_return fail(Errc::kInvalid, "the directory is not a view");
  co_return co_await removeView(ino, caller);
}

Task<Result<void>> MountedViews::removexattr(InodeId ino, std::string name, Caller caller) {
  if (isDerived(ino)) co_return co_await setDerivedAttribute(ino, std::move(name), std::nullopt);
  if (name == kViewMark && viewAt(ino))
    co_return fail(Errc::kPermission,
                   "a view can only be removed with its directory: use cairn view rm");
  auto removed = co_await changeMetadata(
      ino,
      {.apply = [&](InodeId i) { return below_->removexattr(i, name, caller); },
       .announce = [&](OpenItem& open) { return open.xattrChanged(name, std::nullopt, caller); },
       .ownerOnly = !name.starts_with("user.")});
  co_await forgetDerived(ino);
  co_return removed;
}

}  // namespace cairn::client::views
