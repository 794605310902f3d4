// Repairs a finding of `cairn fsck` if the correct state is certain. The repairs are requests to
// the responsible daemons. This program never decides to remove data: the MDS verifies that a chunk
// is leaked, and the primary's scrub makes the members equal.
//
// The repair for each kind of finding:
//   leaked        the chunk goes to the garbage queue of the MDS, which removes it from the OSDs
//   wrong length  the MDS marks the tail unclean, so that it is zeroed before it becomes visible
//   differs       the primary scrubs all its groups and makes the other members equal. If the
//                 primary lacks a replicated chunk that other members hold, a scrub would remove
//                 their copies. Such a primary is therefore not asked to scrub
//   stray         the OSD removes the stray copy by itself; the repair only waits for that
//   wrong group   not repaired: reads never find the copy in that group, and its origin is unknown
//   damaged       not repaired: no valid copy exists
//   lost          not repaired: no copy exists
#pragma once

#include <string>
#include <vector>

#include "tools/cairn/stored_chunks.h"

namespace cairn::tools {

// The outcome for one finding.
struct Repair {
  bool done = false;
  std::string text;
};

// Waits for the repairs and returns one outcome per finding. If an OSD cannot be asked to scrub,
// the repairs that need this scrub are not `done`. Fails if an MDS request or a query of the
// current state fails.
// `all`: true if `findings` is complete. Otherwise no scrub starts, because an omitted finding may
// be a chunk that the primary lacks (see "differs" above).
Task<Result<std::vector<Repair>>> repairAll(Env& env, MdsConnection& connection, OsdCalls& calls,
                                            const std::vector<Finding>& findings, bool all);

}  // namespace cairn::tools
