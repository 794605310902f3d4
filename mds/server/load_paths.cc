#include "mds/server/load_paths.h"

#include <algorithm>

#include "mds/state/versions.h"

namespace cairn::mds {

InodeId shownParent(StateMachine& state, const std::vector<Snapshot>& snapshots,
                    const Inode& inode) {
  if (!inSnapshot(inode.ino) || inode.isDirectory())
    return inode.parents().empty() ? InodeId{} : inode.parents().front();
  for (const Snapshot& snapshot : snapshots) {
    if (snapshot.view != viewOf(inode.ino) || snapshot.removed || !snapshot.isOfFile()) continue;
    const auto dir = state.lookup(inView(kListView, snapshot.fileDir), snapshot.name);
    return dir ? dir->ino : InodeId{};
  }
  return inode.parent ? inView(viewOf(inode.ino), inode.parent) : InodeId{};
}

std::vector<std::string> LoadPaths::of(StateMachine& state, const std::vector<InodeId>& inodes) {
  constexpr size_t kMostNames = 16384, kMostListed = 32768, kDeepest = 64, kLongestPath = 4096;
  if (inodes.empty()) return {};
  if (names_.size() + cookies_.size() > kMostNames) *this = {};
  const auto snapshots = state.snapshots();
  std::map<InodeId, InodeId> parents;
  // By the size of the directory, so that a huge one does not hold up the small ones.
  std::map<std::pair<uint64_t, InodeId>, std::set<InodeId>> unnamed;
  for (InodeId start : inodes) {
    auto inode = state.inode(start);
    for (size_t depth = 0; depth < kDeepest && inode && inode->ino != kRootInode; ++depth) {
      const InodeId ino = inode->ino;
      const InodeId parent = shownParent(state, snapshots, *inode);
      if (inode->nlink == 0 || !parent) break;
      auto dir = state.inode(parent);
      if (!dir || !parents.emplace(ino, dir->ino).second) break;
      if (auto name = names_.find(ino); name != names_.end())
        if (auto found = state.lookup(dir->ino, name->second); !found || found->ino != ino)
          names_.erase(name);
      if (viewOf(ino) == kListView && !isFilesDirectory(ino)) names_[ino] = kSnapshotsName;
      if (!names_.contains(ino)) unnamed[{dir->size, dir->ino}].insert(ino);
      inode = std::move(dir);
    }
  }
  size_t budget = kMostListed;
  for (auto& [dir, wanted] : unnamed) search(state, dir.second, std::move(wanted), budget);

  const auto number = [](InodeId ino) { return "#" + std::to_string(ino.value); };
  std::vector<std::string> paths;
  for (InodeId ino : inodes) {
    std::string path;
    for (; parents.contains(ino) && path.size() < kLongestPath; ino = parents.at(ino))
      path.insert(0, "/" + (names_.contains(ino) ? names_.at(ino) : number(ino)));
    paths.push_back(ino != kRootInode ? number(ino) + path : path.empty() ? "/" : path);
  }
  return paths;
}

void LoadPaths::search(StateMachine& state, InodeId dir, std::set<InodeId> wanted, size_t& budget) {
  constexpr uint64_t kAfterDots = 2;
  constexpr size_t kPage = 512;
  uint64_t& cookie = cookies_.try_emplace(dir, kAfterDots).first->second;
  while (!wanted.empty()) {
    if (budget == 0) return;
    auto entries = state.readdir(dir, cookie, kPage);
    if (!entries || entries->empty()) break;
    budget -= std::min(budget, entries->size());
    cookie = entries->back().cookie;
    for (Dentry& entry : *entries)
      if (wanted.erase(entry.ino) != 0) names_[entry.ino] = std::move(entry.name);
  }
  cookies_.erase(dir);
}

}  // namespace cairn::mds
