#include "client/views/state_directory.h"

#include "client/views/views.h"

namespace cairn::client::views {

Task<Result<InodeId>> stateDirectory(Filesystem& fs, Attr directory) {
  auto state = co_await findOrMakeDirectory(fs, directory.ino, kViewStateName, kOpenStateMode,
                                            ownerOf(directory));
  CO_TRY(state);
  co_return state->ino;
}

Task<Result<void>> checkNotClosed(Filesystem& fs, InodeId state) {
  auto attr = co_await fs.getattr(state);
  CO_TRY(attr);
  if (attr->nlink == 0) co_return fail(Errc::kStale, "the view was removed");
  if (!isClosedState(attr->mode)) co_return {};
  co_return fail(closedError());
}

Error closedError() {
  return Error(Errc::kBusy,
               "a rollback or a receive is replacing the view, or it is being removed; if that was "
               "interrupted, repeat it, or run cairn view rm --delete");
}

Task<Result<Attr>> findOrMakeDirectory(Filesystem& fs, InodeId parent, std::string name,
                                       uint32_t mode, Maker owner) {
  auto there = co_await fs.lookup(parent, name);
  if (!there && there.error().code == Errc::kNotFound) {
    there = co_await fs.mkdir(parent, name, mode, std::move(owner));
    if (!there && there.error().code == Errc::kExists)  // another mount was first
      there = co_await fs.lookup(parent, name);
  }
  co_return there;
}

std::string recordOf(InodeId view) {
  return std::string(kViewRecord) + std::to_string(view.value);
}

Task<Result<void>> removeTree(Filesystem& fs, InodeId parent, std::string name, int levels,
                              Caller caller) {
  auto attr = co_await fs.lookup(parent, name);
  if (!attr && attr.error().code == Errc::kNotFound) co_return {};
  CO_TRY(attr);
  Result<void> removed;
  if (S_ISDIR(attr->mode)) {
    if (levels > 0) CO_TRY(co_await removeEntries(fs, attr->ino, levels - 1, caller));
    removed = co_await fs.rmdir(parent, name, caller);
  } else {
    removed = co_await fs.unlink(parent, name, caller);
  }
  if (!removed && removed.error().code == Errc::kNotFound) co_return {};
  co_return removed;
}

Task<Result<void>> removeEntries(Filesystem& fs, InodeId directory, int levels, Caller caller) {
  auto entries = co_await namesIn(fs, directory);
  CO_TRY(entries);
  for (const DirEntry& e : *entries)
    CO_TRY(co_await removeTree(fs, directory, e.name, levels, caller));
  co_return {};
}

Task<Result<std::vector<DirEntry>>> namesIn(Filesystem& fs, InodeId directory) {
  constexpr uint32_t kPageEntries = 1024;
  std::vector<DirEntry> out;
  for (uint64_t cookie = 0;;) {
    auto page = co_await fs.readdir(directory, cookie, kPageEntries, false, true);
    CO_TRY(page);
    for (DirEntry& e : page->entries) {
      cookie = e.cookie;
      if (e.name != "." && e.name != "..") out.push_back(std::move(e));
    }
    if (page->end || page->entries.empty()) co_return out;
  }
}

}  // namespace cairn::client::views
