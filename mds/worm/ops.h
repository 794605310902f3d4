// The commands for write-once directories, and the steps that other commands take for them
// (README.md).
#pragma once

#include "mds/ops/context.h"

namespace cairn::mds::ops {

// Errors: kStale, kNotDirectory, kNotFound, kNotEmpty, kInvalid.
Result<void> wormSet(OpContext& ctx, schema::WormSet::Reader args);
// Never shortens a retention. Errors: kStale; kInvalid if the file cannot be sealed.
Result<void> wormSeal(OpContext& ctx, schema::WormSeal::Reader args);
// Ends the file's retention. Errors: kStale.
Result<void> wormRelease(OpContext& ctx, schema::WormRelease::Reader args);
// Removes the entries from the queue, and adds a later entry for each file that still needs a seal.
Result<void> wormRequeue(OpContext& ctx, capnp::List<schema::WormEntry>::Reader entries);

// Call when an inode gets a name in `dir`, or loses its seal.
Result<void> queueForSeal(OpContext& ctx, const Inode& inode, InodeId dir);
// Checks that a rename or a link may give `moved` a name in `to`.
// Errors: kCrossDevice, kPermission.
Result<void> checkWormMove(const Inode& moved, const Inode& to);

}  // namespace cairn::mds::ops
