// The options of `cairn plan`, and the request that they stand for.
#pragma once

#include "common/cluster/cluster_map.h"
#include "common/schema/mds.capnp.h"

namespace cairn::tools {

// Each entry is the value of one option, as typed (cairn-plan(7)).
struct Scenario {
  std::vector<std::string> lose, out, in, add, set;
};

// Errors: kInvalid if a value is malformed or ambiguous, kNotFound if it names no OSD.
Result<void> writeScenario(const Scenario& scenario, const ClusterMap& map,
                           schema::Plan::Builder plan);

}  // namespace cairn::tools
