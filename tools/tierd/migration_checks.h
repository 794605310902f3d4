// The reasons for which a migration (migration.h) cannot begin or finish. Pure.
#pragma once

#include "common/cluster/cluster_map.h"

namespace cairn::tiering {

// Returns kBusy if a group accepts no writes, or if over a tenth of the groups lack a member. Moves
// go only into groups that have all their members, so a migration would then leave the pool
// unevenly filled, permanently.
Result<void> checkTakesWrites(const ClusterMap& map, const Pool& pool);

// Returns kNoSpace if moving `bytes` would fill an OSD of `to` above kFullPercent. The estimate
// subtracts the space that the moves free in `from`. `doubtfulBytes` is the part of `bytes` that
// may be holes.
Result<void> checkRoomToMigrate(const ClusterMap& map, const Pool& from, const Pool& to,
                                uint64_t bytes, uint64_t doubtfulBytes);

// The error of a migration that has left chunks, layouts, rules or pins in the pool `from`.
// `failedFiles` is the number of files that the migration's report lists as unable to move.
Error unfinishedMigration(const std::string& from, size_t failedFiles);

}  // namespace cairn::tiering
