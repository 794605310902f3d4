// Helpers with which operations add and remove entries of the trash (README.md). They keep the
// counts in inodes and bins exact.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Call when `victim` loses the name `name` in `dir`. Adds an entry if the trash must keep the name.
// Requires: OpContext::touch() was called for both inodes.
Result<void> trashName(OpContext& ctx, Inode& dir, std::string_view name, Inode& victim);
// *Retires* the inode: takes it off the list of orphans, and charges its size to its bin instead of
// its quota. Call when only the trash keeps the inode: it has no name, no client has it open, and
// it has no condemned chunks (mds/state/inode.h).
Result<void> retire(OpContext& ctx, Inode& inode);

// Loads an inode that an entry refers to. Errors: kCorrupt if the inode does not exist.
Result<Inode*> inodeOfTrash(OpContext& ctx, InodeId ino);
// Removes an entry of `inode`. The caller then links the inode, or calls release().
Result<void> takeFromTrash(OpContext& ctx, const TrashEntry& entry, Inode& inode);
// Removes an entry of `inode`, and frees the inode unless something else keeps it. Exception: a
// directory *lingers* while the trash holds names that were removed from it. The directory's
// entry is kept, and does not expire until those names are gone.
Result<void> purgeFromTrash(OpContext& ctx, TrashEntry entry, Inode& inode);

}  // namespace cairn::mds::ops
