// Lists directories for tiering. A listing includes everything that is needed to choose each file's
// pool. A listing neither takes nor recalls leases, so the times and sizes of files that are being
// written may be stale. One reactor thread.
#pragma once

#include "common/schema/tiering.capnp.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

Result<void> listForTiering(StateMachine& state, schema::TierRequest::Listing::Reader args,
                            schema::TierReply::Listing::Builder out);

// Fills in all fields of `out` except `name`, `chunks` and `policy`.
void writeTierEntry(const Inode& inode, schema::TierEntry::Builder out);
void writeChunkRef(const Chunk& chunk, schema::ChunkRef::Builder out);

}  // namespace cairn::mds
