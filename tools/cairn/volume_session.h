// The client session of one `cairn volume` command, and the lookups that several commands need.
#pragma once

#include "client/core/filesystem.h"
#include "common/cluster/cluster_map.h"

namespace cairn::tools::volume {

struct Session {
  Env& env;
  client::Filesystem& fs;
  const std::vector<Endpoint>& mds;
};

// Finds /.volumes. Errors: kNotFound before the first volume is created.
Task<Result<InodeId>> findDirectory(client::Filesystem& fs);
Task<Result<ClusterMap>> fetchMap(Session s);

}  // namespace cairn::tools::volume
