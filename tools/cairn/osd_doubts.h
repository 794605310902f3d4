// `cairn fsck --rebuilt`: finds the chunks that an OSD has, but that may have changed after the
// recovery point from which the OSD was rebuilt. Reads of such chunks give no error.
#pragma once

#include "tools/cairn/chunk_findings.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

class RebuildDoubts {
 public:
  // If `osd` is 0, there are no findings.
  RebuildDoubts(OsdId osd, WallNs pointNs) : osd_(osd), pointNs_(pointNs) {}

  // Call for each stored chunk that the MDS knows.
  void add(const KnownChunk& known, const std::vector<StoredChunk>& stored);
  // Sends one request for each file. Errors: kInvalid if the OSD is not up in `map`.
  Task<Result<std::vector<Finding>>> findings(MdsConnection& mds, const ClusterMap& map);

 private:
  const OsdId osd_;
  const WallNs pointNs_;
  std::map<InodeId, std::vector<std::pair<KnownChunk, StoredChunk>>> files_;
};

}  // namespace cairn::tools
