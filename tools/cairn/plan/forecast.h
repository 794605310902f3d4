// Estimates the moves and the space that follow from a planned cluster map (mds/ops/plan.h). All
// groups of a pool count as equally large. Any thread.
#pragma once

#include "tools/cairn/cluster_view.h"

namespace cairn::tools {

struct Forecast {
  ClusterMap before;
  ClusterMap after;                         // with estimates in OsdEntry::bytesUsed
  std::map<OsdId, uint64_t> receives = {};  // has every OSD of `after`
  std::vector<std::string> problems = {};   // reasons against the change
  std::vector<std::string> notes = {};      // assumptions
  std::string shortage = {};                // the problem about space, if there is one
};

Forecast makeForecast(const ClusterView& now, ClusterMap planned);

// For a terminal, or as JSON.
void printForecast(const Forecast& forecast, bool asJson);

}  // namespace cairn::tools
