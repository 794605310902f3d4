#include "mds/audit/snapshot_paths.h"

#include "mds/state/keys.h"
#include "mds/state/state.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {
// Bounds of the work and the space for one path.
constexpr size_t kMostAbove = 1u << 16, kEntriesSearched = 1u << 16, kSnapshotPathBytes = 4096;
constexpr size_t kCachedEntries = 4 * kEntriesSearched;
}  // namespace

const Snapshot* SnapshotPaths::snapshotOf(InodeId ino) const {
  if (viewOf(ino) == 0) return nullptr;
  for (const auto& [number, snapshot] : state_.snapshots.all)
    if (snapshot.view == viewOf(ino) && !snapshot.removed) return &snapshot;
  return nullptr;
}

Result<std::vector<InodeId>> SnapshotPaths::above(const Snapshot& snapshot, InodeId ino) {
  if (snapshot.isOfFile()) return std::vector{snapshot.home()};
  std::vector<InodeId> directories;
  while (ino != snapshot.source) {
    auto then = state_.inodeAt(ino, snapshot.number);
    TRY(then);
    if (!*then || !(*then)->parent || ino == kRootInode || directories.size() == kMostAbove)
      return std::vector{snapshot.home()};
    ino = (*then)->parent;
    directories.push_back(ino);
  }
  return directories;
}

Result<std::string> SnapshotPaths::nameIn(const Snapshot& snapshot, InodeId directory,
                                          InodeId ino) {
  if (snapshot.isOfFile()) return snapshot.file;
  // Most inodes still have their name, which spares the listing.
  auto live = names_.namesOf(ino);
  TRY(live);
  for (const NameIndex::Name& name : *live) {
    auto entry = state_.dentryAt(directory, name.name, snapshot.number);
    TRY(entry);
    if (*entry && (*entry)->ino == ino) return name.name;
  }
  const std::pair key(snapshot.number, directory);
  if (!listings_.contains(key)) {
    auto entries = state_.dentriesAt(directory, snapshot.number, kCookieDotDot, kEntriesSearched);
    TRY(entries);
    if (listed_ >= kCachedEntries) {
      listings_.clear();
      listed_ = 0;
    }
    listed_ += 1 + entries->size();
    auto& listing = listings_[key];
    for (Dentry& entry : *entries) listing.try_emplace(entry.ino, std::move(entry.name));
  }
  const auto& listing = listings_.at(key);
  const auto found = listing.find(ino);
  return found != listing.end() ? found->second : "#" + std::to_string(ino.value);
}

Result<std::string> SnapshotPaths::pathOf(const Snapshot& snapshot, InodeId ino) {
  auto directories = above(snapshot, ino);
  TRY(directories);
  if (directories->empty()) return names_.pathOf(ino);
  std::string path;
  for (InodeId directory : *directories) {
    if (path.size() > kSnapshotPathBytes) return "#" + std::to_string(ino.value) + path;
    auto name = nameIn(snapshot, directory, ino);
    TRY(name);
    path.insert(0, "/" + *name);
    ino = directory;
  }
  return names_.pathOf(ino, std::string_view(path).substr(1));
}

}  // namespace cairn::mds
