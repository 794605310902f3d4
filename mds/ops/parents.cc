#include "mds/ops/parents.h"

#include <algorithm>
#include <utility>

namespace cairn::mds::ops {

void addParent(OpContext& ctx, Inode& child, InodeId dir) {
  if (child.isDirectory() || child.nlink == 1) {
    child.parent = dir;
    return;
  }
  const InodeId first = std::exchange(child.parent, {});
  if (!recordsLinkDirs(ctx)) return;
  if (first) child.linkDirs = {first};
  if (child.linkDirs.size() < Inode::kMaxLinkDirs) child.linkDirs.push_back(dir);
  ctx.counters().linkDirs = true;
}

void removeParent(Inode& child, InodeId dir) {
  if (auto it = std::ranges::find(child.linkDirs, dir); it != child.linkDirs.end())
    child.linkDirs.erase(it);
}

Result<void> setOnlyParent(OpContext& ctx, Inode& file, InodeId dir) {
  file.parent = dir;
  file.linkDirs.clear();
  return ctx.quotas().active() ? ctx.state().quotas.eraseLinks(file.ino) : Result<void>{};
}

}  // namespace cairn::mds::ops
