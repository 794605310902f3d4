// Repairs a finding of `cairn fsck` if the correct state is certain. The repairs are requests to
// the responsible daemons. This program never decides to remove data: the MDS verifies that a chunk
// is leaked, and the primary's scrub makes the members equal.
//
//   leaked       goes to the garbage queue of the metadata server, which removes it from the OSDs
//   wrong length the MDS marks the tail unclean, so that it is zeroed before it becomes visible
//   differs      the primary scrubs all its groups and makes the other members equal; skipped if
//                the primary lacks a chunk that other members hold, because the scrub would remove
//                their copies
//   stray        its OSD removes it; the repair waits for that
//   wrong group  stays: reads never find it there, and its origin is unknown
//   damaged      stays: no valid copy exists
//   lost         stays: no copy exists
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
// `all`: true if `findings` is complete. Otherwise no scrub starts: a primary may lack a chunk that
// is not in `findings`, and its scrub would remove the other members' copies.
Task<Result<std::vector<Repair>>> repairAll(Env& env, MdsConnection& connection, OsdCalls& calls,
                                            const std::vector<Finding>& findings, bool all);

}  // namespace cairn::tools
