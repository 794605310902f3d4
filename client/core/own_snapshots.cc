#include "client/core/own_snapshots.h"

namespace cairn::client {

Task<Result<bool>> hasOwnSnapshots(Filesystem& fs, InodeId directory) {
  auto list = co_await fs.lookup(directory, ".snap");
  if (!list && list.error().code == Errc::kNotFound) co_return false;
  CO_TRY(list);
  for (uint64_t cookie = 0;;) {
    auto page = co_await fs.readdir(list->ino, cookie, 1024, false, true);
    CO_TRY(page);
    for (const DirEntry& snapshot : page->entries) {
      cookie = snapshot.cookie;
      if (snapshot.name == "." || snapshot.name == "..") continue;
      if (auto top = co_await fs.getattr(snapshot.ino); top && top->parent == list->ino)
        co_return true;
    }
    if (page->end) co_return false;
  }
}

}  // namespace cairn::client
