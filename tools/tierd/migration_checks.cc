#include "tools/tierd/migration_checks.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "common/config/config.h"
#include "common/tiering/rule.h"
#include "tools/tierd/room.h"

namespace cairn::tiering {
namespace {

// The space that `bytes` of the pool take on each of its OSDs, if all groups get the same amount.
std::map<OsdId, uint64_t> spreadOver(const Pool& pool, uint64_t bytes) {
  std::map<OsdId, uint64_t> space;
  for (const auto& [id, share] : groupShares(pool))
    space[id] = static_cast<uint64_t>(share * static_cast<double>(bytes / pool.needed()));
  return space;
}

// An upper limit: an OSD does not report its use by pool.
uint64_t mostStoredIn(const ClusterMap& map, const Pool& pool) {
  uint64_t raw = 0;
  for (const auto& [id, none] : spreadOver(pool, 0)) raw += map.osds.at(id).bytesUsed;
  return dataBytes(raw, pool);
}

}  // namespace

Result<void> checkTakesWrites(const ClusterMap& map, const Pool& pool) {
  const PgCounts groups = countPgs(map, pool);
  if (groups.unavailable == 0 && groups.degraded <= pool.pgs.size() / 10) return {};
  const std::string ofAll = " of its " + std::to_string(pool.pgs.size()) + " placement groups ";
  const std::string why = groups.unavailable != 0
                              ? std::to_string(groups.unavailable) + ofAll + "accept no writes"
                              : std::to_string(groups.degraded) + ofAll + "lack a member";
  return fail(Errc::kBusy,
              "pool " + pool.name + " cannot take the data: " + why +
                  "; start or add OSDs, or wait for their recovery (see cairn status)");
}

Result<void> checkRoomToMigrate(const ClusterMap& map, const Pool& from, const Pool& to,
                                uint64_t bytes, uint64_t doubtfulBytes) {
  // Holes and compression save an unknown amount, which the use of the OSDs limits.
  const bool staysCompressed =
      from.compression != Compression::kNone && to.compression != Compression::kNone;
  bytes = std::clamp(mostStoredIn(map, from), staysCompressed ? 0 : bytes - doubtfulBytes, bytes);
  auto freed = spreadOver(from, bytes);
  for (const auto& [id, added] : spreadOver(to, bytes)) {
    const OsdEntry& osd = map.osds.at(id);
    // A copy is made before its source is freed, so the OSD must be below the mark now, too.
    const uint64_t most =
        std::max(osd.bytesUsed, osd.bytesUsed - std::min(osd.bytesUsed, freed[id]) + added);
    if (const uint64_t mark = bytesAtMark(osd, kFullPercent); most > mark)
      return fail(Errc::kNoSpace,
                  "pool " + to.name + " lacks room for the " + formatBytes(bytes) + " of pool " +
                      from.name + ": osd." + std::to_string(id.value) + " would hold " +
                      formatBytes(most) + ", and moves fill it only to " + formatBytes(mark) +
                      " (" + std::to_string(kFullPercent) + " %); " + kRoomAdvice);
  }
  return {};
}

Error unfinishedMigration(const std::string& from, size_t failedFiles) {
  if (failedFiles == 0)
    return Error(Errc::kBusy,
                 "pool " + from +
                     " got new data, layouts, rules or pins during the migration; "
                     "stop the programs that still choose it, and run this command again");
  return Error(Errc::kBusy, "files still use pool " + from +
                                "; remove the causes that are listed, and run this command again");
}

}  // namespace cairn::tiering
