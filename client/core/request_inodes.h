// Tells which queued changes (change_queue.h) an MDS request must not overtake.
#pragma once

#include <optional>
#include <vector>

#include "common/base/ids.h"
#include "common/schema/mds.capnp.h"

namespace cairn::client {

// The inodes whose queued changes must reach the MDS first. Nullopt stands for all inodes.
std::optional<std::vector<InodeId>> inodesNeededBy(schema::MdsRequest::Reader request);

// True for a mutation, unless it only completes an earlier write, read or held change
// (held_changes.h).
bool isNewChange(schema::MdsRequest::Reader request);

}  // namespace cairn::client
