// Puts consecutive chunks of a file on different OSDs. A sequential reader or writer uses several
// chunks at once, and two of them on one disk would halve its speed. Any thread.
//
// The state machine depends on the results. So the computation may change only for commands that
// are logged with a new, higher value of kCommandRules.
#pragma once

#include <functional>
#include <optional>
#include <span>

#include "common/cluster/cluster_map.h"

namespace cairn::mds {

// Commands have spread their chunks since this value of kCommandRules.
inline constexpr uint32_t kSpreadSinceRules = 20;
// The number of preceding chunks that a new chunk avoids.
inline constexpr uint32_t kSpreadOver = 8;

// Chooses among a few ids from `first` on. Returns the id whose group has the least in common with
// the groups of `before`, or none if no group is `usable`. `before` lists at most kSpreadOver
// chunks of `pool`, the nearest one last.
std::optional<ChunkId> spreadChunk(const Pool& pool, ChunkId first, std::span<const ChunkId> before,
                                   const std::function<bool(PgIndex)>& usable);

}  // namespace cairn::mds
