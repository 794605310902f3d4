// Finds a volume in a snapshot, and the ranges that differ between two such states.
#pragma once

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

struct VolumeState {
  std::string volume, snapshot;
  DiffEntry file;
  // One word that tells this state from those in other snapshots of the same name.
  std::string id;
};

// Finds /.volumes/.snap/SNAPSHOT/VOLUME. Errors: kNotFound.
Task<Result<VolumeState>> findVolumeState(Site& site, std::string volume, std::string snapshot);

struct ChangedRange {
  uint64_t offset = 0, length = 0;
  std::string_view data = {};  // empty if the range has become a hole
};
using RangeSink = std::function<Task<Result<void>>(ChangedRange)>;

// Passes the changes below the size of `after` to `sink`, in ascending order and one at a time.
// Without `before`, passes all stored data. Fails if one of the snapshots is removed meanwhile.
Task<Result<void>> emitVolumeChanges(Site& site, const std::optional<VolumeState>& before,
                                     const VolumeState& after, RangeSink sink);

}  // namespace cairn::tools::transfer
