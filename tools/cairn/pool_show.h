// `cairn pool show`: where a pool keeps its data, and which failures it survives.
#pragma once

#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

void addPoolShow(CLI::App& pool, int& exitCode);

// For example "at most 2 shards on each host".
std::string placementText(const Pool& pool);

// Prints a warning if one domain can hold so many members that its failure stops the pool.
void warnOfStall(const Pool& pool);

}  // namespace cairn::tools
