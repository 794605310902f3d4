// The parts of `cairn status` and `cairn df` that `cairn web` shows too. Pure functions.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <vector>

#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

// True if `cairn status --check` fails.
bool needsAttention(const ClusterView& v);
// Returns up to two warnings for `cairn status`: that the cluster does not require a key, and that
// the cluster runs a mix of releases.
std::vector<std::string> adviceLines(const ClusterView& v);
// For example "up, in" or "down, lost".
std::string osdStateText(const OsdEntry& o);
// The output of `cairn df --json`.
nlohmann::json dfJson(const ClusterView& v);

}  // namespace cairn::tools
