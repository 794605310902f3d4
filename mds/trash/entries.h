// Helpers with which operations add and remove entries of the trash (README.md). They keep the
// counts in inodes and bins exact.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Call when `victim` loses this name. Adds an entry if the name is to be kept.
// Requires: the command has touched both inodes.
Result<void> trashName(OpContext& ctx, Inode& dir, std::string_view name, Inode& victim);
// Call when the trash alone keeps the inode: it has no name, no holders and no condemned chunks.
Result<void> retire(OpContext& ctx, Inode& inode);

// An inode that an entry refers to. Errors: kCorrupt if it has no record.
Result<Inode*> inodeOfTrash(OpContext& ctx, InodeId ino);
// Removes an entry of `inode`. The caller then links the inode, or calls release().
Result<void> takeFromTrash(OpContext& ctx, const TrashEntry& entry, Inode& inode);
// Removes an entry of `inode`, and frees the inode unless something else keeps it. A directory
// that has entries in the trash lingers instead.
Result<void> purgeFromTrash(OpContext& ctx, TrashEntry entry, Inode& inode);

}  // namespace cairn::mds::ops
