// Helpers that add and drop the names of an inode, and free the inode once nothing keeps it.
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Gives an existing inode another name. The command fails if that takes a quota over its limit. The
// caller updates the times.
void addName(OpContext& ctx, Inode& dir, std::string_view name, Inode& inode);
// Errors: kBusy if `expected` is set and `victim` differs from it.
Result<void> checkVictim(const Inode& victim, schema::Victim::Reader expected);
// A client applies a batched remove or rename locally first, and lists the affected inodes in the
// command. Errors: kBusy if the command is from a batch, and lists other inodes than `moved` and
// `victim`.
Result<void> checkAsBatched(const OpContext& ctx, const Inode* moved, const Inode* victim);
// Errors: kPermission if `dir` or `victim` is protected, so that the name must stay.
Result<void> checkRemovable(const OpContext& ctx, const Inode& dir, const Inode& victim);
// Drops one name of `victim` (a directory has only one). If that was the last name, the outcome
// depends on the inode's *holders*. Without holders, dropName() calls release(), so `victim` may be
// gone afterwards. With holders, the inode stays as an *orphan*: an inode without a name. The
// holders are:
//   - the sessions that have the inode open, as listed in the command's openBy;
//   - the session that sent the command, if `keep` is set. `keep` means that the client may still
//     be using the inode (Remove.keep in mds.capnp). The flag is needed because the MDS tracks
//     opens only for regular files. For a regular file, the flag is ignored.
Result<void> dropName(OpContext& ctx, Inode& dir, std::string_view name, Inode& victim, bool keep);
// Frees an unlinked inode that has no holders. An inode with few chunks and xattrs is freed at
// once. A larger inode becomes an orphan, which later `purge` commands free in steps.
// An inode with a name in the trash is not freed. It is *retired*: from then on, only the trash
// keeps it (mds/trash/README.md).
Result<void> release(OpContext& ctx, Inode& inode);
// Frees up to `budget` chunks and xattrs of an unlinked inode without holders. Frees the inode
// itself once it has no chunks or xattrs left. Subtracts the work done from `budget`.
Result<void> freeContents(OpContext& ctx, Inode& inode, size_t& budget);

}  // namespace cairn::mds::ops
