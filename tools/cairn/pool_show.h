// `cairn pool show`: where a pool keeps its data, and which failures it survives.
#pragma once

#include "common/cluster/domains.h"
#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

void addPoolShow(CLI::App& pool, int& exitCode);

// For example "at most 2 shards on each host".
std::string placementText(const Pool& pool);

// For example "any 2 OSDs, or any 1 host".
std::string toleranceText(const ClusterMap& map, const Pool& pool, size_t Tolerance::* field);

// Adds the fields of `cairn pool show --json` that `cairn pool ls --json` lacks.
void addPoolDetails(const ClusterMap& map, const Pool& pool, nlohmann::json& j);

// For example "hdd", or "1ssd+2hdd" for a hybrid pool.
std::string classText(const Pool& pool);

// Prints a warning if one domain can hold so many members that its failure stops the pool.
void warnOfStall(const Pool& pool);

}  // namespace cairn::tools
