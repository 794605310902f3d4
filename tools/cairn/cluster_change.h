// Runs a command that consists of one mutation. The functions print errors, and return the exit
// code.
#pragma once

#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

using FillMutation = std::function<void(schema::Mutation::Builder)>;

// Sends a mutation to the MDS. On success, prints `done` unless it is empty.
int changeCluster(const Target& target, const FillMutation& fill, const std::string& done);

// Like changeCluster(), but `report` prints the outcome, from the state of the cluster afterwards.
int changeAndReport(const Target& target, const FillMutation& fill,
                    const std::function<Result<void>(const ClusterView&)>& report);

}  // namespace cairn::tools
