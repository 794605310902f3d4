// The load of all daemons and mounts, for `cairn top` and `cairn web`. Any thread.
#pragma once

#include <cstdint>
#include <map>
#include <nlohmann/json_fwd.hpp>
#include <utility>

#include "tools/cairn/cluster_view.h"
#include "tools/cairn/looks.h"

namespace cairn::tools {

// The latest samples of each daemon and mount. The key is its kind ('m': MDS, 'o': OSD, 'c': mount)
// and its id.
using AllLooks = std::map<std::pair<char, uint64_t>, Looks>;

// Records the samples of `v` in `looks`. `waited` is the time since the previous call.
void noteAll(const ClusterView& v, Duration waited, AllLooks& looks);
// The output of `cairn top --json`. Requires: noteAll() was called with `v`.
nlohmann::json topJson(const ClusterView& v, const AllLooks& looks);
// Drops the daemons and mounts that `v` does not list.
void forgetAbsent(const ClusterView& v, AllLooks& looks);

}  // namespace cairn::tools
