#include "mds/totals/memo.h"

#include <algorithm>
#include <utility>

#include "common/base/snapshot_inodes.h"
#include "common/base/units.h"

namespace cairn::mds {
namespace {

// As st_blocks on a mount.
uint64_t storedBytesOf(const Inode& file) {
  if (!file.isRegular()) return 0;
  if (file.blocks) return *file.blocks * kBlockSize;
  return std::min(roundUp(file.size, kBlockSize), uint64_t{file.chunkCount} * kChunkSize);
}

}  // namespace

TreeSums TreeSums::of(const Inode& inode) {
  if (inode.isDirectory())
    return {.directories = 1, .storedBytes = kBlockSize, .changedNs = inode.ctimeNs};
  const uint32_t names = std::max(inode.nlink, 1u);
  return {.files = 1,
          .apparentBytes = inode.size / names,
          .storedBytes = storedBytesOf(inode) / names,
          .changedNs = inode.ctimeNs};
}

void TreeSums::add(const TreeSums& other) {
  files += other.files;
  directories += other.directories;
  apparentBytes = saturatedSum(apparentBytes, other.apparentBytes);
  storedBytes = saturatedSum(storedBytes, other.storedBytes);
  changedNs = std::max(changedNs, other.changedNs);
}

std::shared_ptr<TotalsMemo::Directory> TotalsMemo::find(InodeId dir) const {
  const auto it = directories_.find(dir);
  return it == directories_.end() ? nullptr : it->second;
}

std::shared_ptr<TotalsMemo::Directory> TotalsMemo::follow(const Inode& dir) {
  auto entry = std::make_shared<Directory>(Directory{dir.parent});
  // The directories of a snapshot end without a call of changed().
  if (full() || inSnapshot(dir.ino) || dir.nlink == 0)
    entry->levelChanged = entry->treeChanged = UINT64_MAX;
  else
    directories_.emplace(dir.ino, entry);
  return entry;
}

bool TotalsMemo::noteLink(InodeId file, InodeId dir) {
  if (full()) return links_.contains({file, dir});
  links_.emplace(file, dir);
  return true;
}

void TotalsMemo::changed(const Inode& inode) {
  if (inode.isDirectory()) {
    const auto dir = find(inode.ino);
    if (!dir) return;
    dir->parent = inode.parent;  // a rename also changes the old and the new parent
    forgetLevel(inode.ino);
    if (inode.nlink == 0) directories_.erase(inode.ino);
    return;
  }
  forgetLevel(inode.parent);
  auto link = links_.lower_bound({inode.ino, InodeId{}});
  for (; link != links_.end() && link->first == inode.ino; link = links_.erase(link))
    forgetLevel(link->second);
}

void TotalsMemo::forgetLevel(InodeId dir) {
  auto at = find(dir);
  if (!at) return;
  at->level.reset();
  at->levelChanged = epoch_;
  // If a directory has changed in this epoch before, the directories above it have no sums either.
  for (; at && std::exchange(at->treeChanged, epoch_) != epoch_; at = find(at->parent))
    at->tree.reset();
}

}  // namespace cairn::mds
