// Fetches a list of snapshots from the MDS, page by page.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct SnapshotList {
  std::vector<schema::SnapshotInfo::Reader> entries;  // oldest first
  std::vector<InMessage> pages;                       // the memory of `entries`
};

// The snapshots of the directory `dir`, or of all directories if `dir` is unset.
Task<Result<SnapshotList>> fetchSnapshots(MdsConnection& mds, InodeId dir);

}  // namespace cairn::tools
