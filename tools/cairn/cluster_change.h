// Runs a command that consists of one mutation.
#pragma once

#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

using FillMutation = std::function<void(schema::Mutation::Builder)>;

// Sends a mutation to the MDS. On success, prints `done` unless it is empty. Otherwise prints the
// error. Returns the exit code.
int changeCluster(const Target& target, const FillMutation& fill, const std::string& done,
                  Duration timeout = std::chrono::seconds(5));

}  // namespace cairn::tools
