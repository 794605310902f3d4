// Finds a volume in a snapshot, and the ranges of a volume that differ between two snapshots.
#pragma once

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

struct VolumeState {
  std::string volume, snapshot;
  DiffEntry file;
  // Identifies this state, even if another snapshot reuses the name. Contains no spaces.
  std::string id;
};

// Finds /.volumes/.snap/SNAPSHOT/VOLUME. Errors: kNotFound.
Task<Result<VolumeState>> findVolumeState(Site& site, std::string volume, std::string snapshot);

struct ChangedRange {
  uint64_t offset = 0, length = 0;
  std::string_view data = {};  // empty if the range has become a hole
};
using RangeSink = std::function<Task<Result<void>>(ChangedRange)>;

// Passes the changed ranges to `sink`, in ascending order and one at a time. Stops at the volume's
// size in `after`. Without `before`, passes all stored data. Fails if one of the snapshots is
// removed meanwhile.
Task<Result<void>> emitVolumeChanges(Site& site, const std::optional<VolumeState>& before,
                                     const VolumeState& after, RangeSink sink);

}  // namespace cairn::tools::transfer
