#include "mds/state/path_finder.h"

#include <dirent.h>

namespace cairn::mds {

Result<std::string> PathFinder::of(InodeId ino) {
  std::string path;
  while (ino != kRootInode) {
    auto inode = state_.inode(ino);
    if (!inode && inode.error().code == Errc::kStale) return std::string();
    TRY(inode);
    if (inode->nlink == 0) return std::string();
    auto name = nameOf(*inode);
    if (!name || name->empty()) return name;
    path = "/" + *name + path;
    ino = inode->parent;
  }
  return path.empty() ? "/" : path;
}

Result<std::string> PathFinder::shown(InodeId ino) {
  constexpr size_t kLongest = 4096;
  auto path = of(ino);
  if (path && path->size() > kLongest) path->replace(0, path->size() - kLongest, "...");
  return path;
}

// Empty if the parent has no entry for the inode.
Result<std::string> PathFinder::nameOf(const Inode& inode) {
  constexpr uint64_t kAfterDots = 2;
  constexpr size_t kPage = 4096;
  uint64_t fromStart = kAfterDots;
  uint64_t& cookie = inode.isDirectory()
                         ? cookies_.try_emplace(inode.parent, kAfterDots).first->second
                         : fromStart;
  while (!names_.contains(inode.ino)) {
    auto entries = state_.readdir(inode.parent, cookie, kPage);
    TRY(entries);
    if (entries->empty()) return std::string();
    cookie = entries->back().cookie;
    for (Dentry& e : *entries)
      if (e.type == DT_DIR || e.ino == inode.ino) names_[e.ino] = std::move(e.name);
  }
  return names_.at(inode.ino);
}

}  // namespace cairn::mds
