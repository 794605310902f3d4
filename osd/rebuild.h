// `cairn-osd --rebuild`: makes the directory of an OSD again from its bucket. See cairn-cloud(7).
#pragma once

#include "osd/service/osd.h"

namespace cairn::osd {

// `which` is the number of an OSD that is down, or the uuid of a store. The MDS is needed only if
// `which` is a number. Prints the outcome.
Task<Result<void>> rebuildOsd(Env& env, OsdOptions options, std::string which, Event& stopping);

}  // namespace cairn::osd
