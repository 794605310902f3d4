// Helpers that delete an inode: drop its last name, release its last holder, free its contents.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Drops one link (a directory has only one). If that was the last link and the inode has no
// *holders*, calls release(), so `victim` may be gone afterwards. If it has holders, it stays as an
// *orphan*: an inode without a name. The holders are:
//   - the sessions that have the inode open, as listed in the command's openBy;
//   - the session that sent the command, if `keep` is set. The MDS knows only the opens of regular
//     files, and ignores `keep` for these. For any other inode, `keep` means that the client may
//     still be using it (Remove.keep in mds.capnp).
Result<void> dropName(OpContext& ctx, Inode& victim, bool keep);
// Frees an unlinked inode that has no holders. An inode with few chunks and xattrs is freed at
// once. A larger one becomes an orphan, which later `purge` commands free in steps.
Result<void> release(OpContext& ctx, Inode& inode);
// Frees up to `budget` chunks and xattrs of an unlinked inode without holders. Frees the inode
// itself once it has no chunks or xattrs left. Subtracts the work from `budget`.
Result<void> freeContents(OpContext& ctx, Inode& inode, size_t& budget);

}  // namespace cairn::mds::ops
