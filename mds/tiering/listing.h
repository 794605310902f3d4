// Directory listings with all that decides where a file belongs. They take and recall no lease, so
// times and sizes of files that are being written may be behind. One reactor thread.
#pragma once

#include "common/schema/tiering.capnp.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

Result<void> listForTiering(StateMachine& state, schema::TierRequest::Listing::Reader args,
                            schema::TierReply::Listing::Builder out);

// All but name, chunks and policy.
void writeTierEntry(const Inode& inode, schema::TierEntry::Builder out);
void writeChunkRef(const Chunk& chunk, schema::ChunkRef::Builder out);

}  // namespace cairn::mds
