// Decides which scheduled snapshots are kept. A retention such as "24h7d4w" consists of parts. The
// part "24h" selects the 24 latest clock hours that have a snapshot, and keeps the newest snapshot
// of each such hour. "7d" and "4w" do the same for days and weeks. A snapshot stays if any part
// keeps it. Units: m minutes, h hours, d days, w weeks (from Monday), M months, y years, all in
// UTC. Pure functions.
#pragma once

#include <string_view>
#include <utility>
#include <vector>

#include "common/base/result.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

using Retention = std::vector<std::pair<uint32_t, char>>;  // (count, unit) for each part

Result<Retention> parseRetention(std::string_view text);
// Returns the snapshots to remove. `all` must list the snapshots in order of creation. That order,
// not the date, decides which snapshots are the latest, so a snapshot with a future date ages like
// any other.
std::vector<Snapshot> notKept(const Retention& retention, std::vector<Snapshot> all);

}  // namespace cairn::mds
