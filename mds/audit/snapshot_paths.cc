#include "mds/audit/snapshot_paths.h"

#include <utility>

#include "mds/state/state.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {
constexpr size_t kSnapshotPathBytes = 4096;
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
    if (!*then || !(*then)->parent || ino == kRootInode) return std::vector{snapshot.home()};
    ino = directories.size() == kMostAbove ? snapshot.home() : (*then)->parent;
    directories.push_back(ino);
  }
  return directories;
}

Result<std::string> SnapshotPaths::nameIn(const Snapshot& snapshot, InodeId directory,
                                          InodeId ino) {
  if (snapshot.isOfFile()) return snapshot.file;
  auto live = names_.namesOf(ino);
  TRY(live);
  for (const NameIndex::Name& name : *live) {
    auto entry = state_.dentryAt(directory, name.name, snapshot.number);
    TRY(entry);
    if (*entry && (*entry)->ino == ino) return name.name;
  }
  return "#" + std::to_string(ino.value);
}

Result<SnapshotPaths::Paths> SnapshotPaths::pathsOf(const Snapshot& snapshot, InodeId ino,
                                                    const std::set<InodeId>& watches) {
  auto directories = above(snapshot, ino);
  TRY(directories);
  if (directories->empty()) {
    auto path = names_.pathOf(ino);
    TRY(path);
    return Paths{*path, *path};
  }
  Paths paths;
  std::string below;
  bool watched = false;  // whether `paths.then` begins with a watched directory
  for (InodeId child = ino; InodeId directory : *directories) {
    auto name = nameIn(snapshot, directory, std::exchange(child, directory));
    TRY(name);
    below = below.empty() ? *name : *name + "/" + below;
    if (below.size() > kSnapshotPathBytes) below = "#" + std::to_string(ino.value);
    auto names = names_.namesOf(directory);
    TRY(names);
    if (names->empty() && directory != snapshot.home()) continue;
    const bool watch = watches.contains(directory);
    const bool better = watch || (!watched && directory == snapshot.home());
    if (!better && !paths.now.empty()) continue;
    auto path = names_.pathOf(directory, below);
    TRY(path);
    if (paths.now.empty()) paths.now = *path;
    paths.then = std::move(*path);
    watched = watched || watch;
  }
  return paths;
}

}  // namespace cairn::mds
