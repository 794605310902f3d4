// Finds the cluster if a command does not name one. Looks at the environment, the mounts and the
// settings of this machine.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/net/network.h"

namespace cairn::tools {

// The value of the environment variable CAIRN_CLUSTER; empty if it is not set.
std::string clusterOfEnvironment();

// Returns the addresses of the metadata servers. Uses the first of these sources that names any:
//   1. CAIRN_CLUSTER.
//   2. The Cairn mount that contains the working directory.
//   3. The other Cairn mounts of this machine; kInvalid if they belong to several clusters.
//      Unless one mount names the servers of all others, the call blocks while it asks the servers
//      for their cluster's id. `keyFile` is as in Target::keyFile().
//   4. The daemons' configuration files in the directory `settings`.
// Errors: kNotFound or kInvalid, with advice.
Result<std::vector<Endpoint>> findCluster(const std::string& keyFile,
                                          const std::string& settings = "/etc/cairn");

}  // namespace cairn::tools
