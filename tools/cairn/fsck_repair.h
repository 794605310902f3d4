// Repairs the *findings* of `cairn fsck`: the problems that it has found with chunks. A finding is
// repaired only if the correct state is certain. Each repair is a request to the responsible
// daemon. The daemon, never this program, decides whether to remove data. For example, the MDS
// itself verifies that no file refers to a leaked chunk.
//
// The repair for each kind of finding (chunk_findings.h defines the kinds):
//   leaked        the chunk goes to the garbage queue of the MDS, which removes it from the OSDs
//   wrong length  the MDS marks the tail unclean, so that the tail is zeroed before the file grows
//   differs       the primary scrubs all its groups, which makes the other members' copies equal to
//                 its own. If the primary lacks a replicated chunk that other members hold, a scrub
//                 would remove their copies. Such a primary is therefore not asked to scrub
//   stray         the OSD removes the stray copy by itself; the repair only waits for that
//   wrong group   not repaired: the copy's origin is unknown, and clients never read it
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
// `checked` is the map with which the findings were made.
// Set `all` if `findings` is complete. If `all` is false, no scrub starts. The reason is that an
// omitted finding could be about a chunk that the primary lacks. A scrub would remove that chunk's
// other copies.
Task<Result<std::vector<Repair>>> repairAll(Env& env, MdsConnection& connection, OsdCalls& calls,
                                            const ClusterMap& checked,
                                            const std::vector<Finding>& findings, bool all);

}  // namespace cairn::tools
