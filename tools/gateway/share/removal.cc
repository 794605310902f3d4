#include "tools/gateway/share/removal.h"

#include "client/core/own_snapshots.h"

namespace cairn::share {

void Removal::note(const Resource& entry, const Outcome<void>& outcome) {
  if (!outcome) failures_.emplace_back(entry.url(), outcome.error());
}

Outcome<void> Removal::firstFailure() const {
  if (failures_.empty()) return {};
  return fail(failures_.front().second);
}

Task<Outcome<void>> Removal::mayRemove(Resource& victim) {
  if (victim.isDirectory() && !victim.served())
    co_return refuse(
        403, shown(victim.path) + " is a view or has a reserved name; remove it on a mount");
  CO_TRY(co_await tree_.examine(victim));
  CO_TRY(co_await tree_.mayRemove(victim));
  if (!victim.isDirectory()) co_return Outcome<void>{};
  auto snapshots = co_await client::hasOwnSnapshots(tree_.fs, victim.attr->ino);
  CO_TRY(snapshots);
  if (*snapshots)
    co_return refuse(403, shown(victim.path) + " has snapshots; remove them on a mount first");
  co_return Outcome<void>{};
}

Task<Outcome<void>> Removal::mayRemoveAll(Resource victim) {
  CO_TRY(co_await mayRemove(victim));
  if (victim.isDirectory()) {  // its attributes do not show that it is read-only
    auto space = co_await tree_.fs.statfs(victim.attr->ino);
    CO_TRY(space);
    if (space->readOnly)
      co_return refuse(403, shown(victim.path) + " is read-only; see `cairn readonly ls`");
  }
  for (Tree::Page page; victim.isDirectory() && victim.attr->size != 0 && !page.last;) {
    CO_TRY(co_await tree_.list(victim, page));
    for (const Resource& entry : page.entries) {
      auto allowed = co_await mayRemoveAll(entry);
      if (!allowed && allowed.error().status != 404) co_return allowed;
    }
  }
  co_return exchange_.goOn();
}

// The directories were listed long ago. One that has been moved away since must keep its entries.
Task<Outcome<void>> Removal::checkInPlace() {
  if (boundToPath_) {
    auto stays = co_await tree_.isInPlace(*entered_.front());
    CO_TRY(stays);
    if (!*stays) co_return refuse(404, shown(entered_.front()->path) + " was moved meanwhile");
  }
  for (const Resource* directory : entered_) {
    auto named = co_await tree_.fs.lookup(directory->parent->ino, directory->name());
    CO_TRY(named);
    if (named->ino != directory->attr->ino)
      co_return refuse(404, shown(directory->path) + " was replaced meanwhile");
  }
  co_return Outcome<void>{};
}

Task<Outcome<void>> Removal::removeEntries(const Resource& directory) {
  // The size of a directory counts its entries. An empty one need not be readable.
  for (Tree::Page page; directory.attr->size != 0 && !page.last && !givenUp();) {
    CO_TRY(co_await checkInPlace());
    CO_TRY(co_await tree_.list(directory, page));
    for (const Resource& entry : page.entries) {
      auto removed = co_await remove(entry);
      CO_TRY(exchange_.goOn());
      if (!removed && removed.error().status != 404) note(entry, removed);
      if (entry.isDirectory()) CO_TRY(co_await checkInPlace());
    }
  }
  co_return Outcome<void>{};
}

Task<Outcome<void>> Removal::remove(Resource victim, bool exact) {
  const client::Caller& caller = tree_.user.caller;
  CO_TRY(co_await mayRemove(victim));
  if (victim.isDirectory()) {
    const size_t before = failures_.size();
    entered_.push_back(&victim);
    auto emptied = co_await removeEntries(victim);
    entered_.pop_back();
    CO_TRY(emptied);
    if (failures_.size() != before || givenUp()) co_return Outcome<void>{};
    CO_TRY(co_await tree_.fs.rmdir(victim.parent->ino, victim.name(), caller));
  } else {
    exact |= (victim.parent->mode & S_ISVTX) != 0;  // the permission depends on the file's owner
    auto removed = co_await tree_.fs.unlink(victim.parent->ino, victim.name(), caller, {},
                                            exact ? &*victim.attr : nullptr);
    if (!removed && removed.error().code == Errc::kBusy)
      co_return refuse(412, removed.error().message);
    CO_TRY(removed);
  }
  if (onRemoved_) onRemoved_(victim.path);
  co_return Outcome<void>{};
}

}  // namespace cairn::share
