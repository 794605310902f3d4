// Maintains Inode::parent and Inode::linkDirs when an inode gains or loses a name.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// The first value of kCommandRules with Inode::linkDirs.
inline constexpr uint32_t kLinkDirsSinceRules = 30;
inline bool recordsLinkDirs(const OpContext& ctx) {
  return ctx.command().getRules() >= kLinkDirsSinceRules;
}

// Records that `child` has a name in `dir`. Requires: `child.nlink` includes that name.
void addParent(OpContext& ctx, Inode& child, InodeId dir);
// Removes one occurrence of `dir` from `child.linkDirs`, if there is one.
void removeParent(Inode& child, InodeId dir);
// For a file that is down to one name: makes `dir`, which holds that name, its `parent`.
Result<void> setOnlyParent(OpContext& ctx, Inode& file, InodeId dir);

}  // namespace cairn::mds::ops
