// Helpers that delete an inode: drop its last name, release its last holder, free its contents.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Drops one link (a directory has only one). When the last link is dropped, an inode that has
// holders becomes an orphan. Its holders are the sessions that have it open, as listed in the
// command's openBy. With `keep`, the command's own session is a holder too, unless the inode is a
// regular file (Remove.keep in mds.capnp). An inode without holders is freed, so `victim` may be
// gone afterwards.
Result<void> dropName(OpContext& ctx, Inode& victim, bool keep);
// Frees an unlinked inode without holders: at once if it is small, otherwise in steps by purge.
Result<void> release(OpContext& ctx, Inode& inode);
// Frees up to `budget` chunks and xattrs of an unlinked inode without holders. Frees the inode
// itself once it has no chunks or xattrs left. Subtracts the work from `budget`.
Result<void> freeContents(OpContext& ctx, Inode& inode, size_t& budget);

}  // namespace cairn::mds::ops
