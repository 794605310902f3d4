// `cairn snapshot diff`: prints the changes between a snapshot and the present, or between two
// snapshots.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct DiffRequest {
  std::string path;  // as the user gave it
  InodeId dir;
  std::string file;                // if not empty, only this entry of `dir` is compared
  std::vector<std::string> names;  // of one or two snapshots
  bool json = false;
};
Task<Result<void>> printSnapshotDiff(MdsConnection& mds, DiffRequest request);

}  // namespace cairn::tools
