#include "client/core/near_copies.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "common/logging/log.h"
#include "common/reactor/reactor.h"

namespace cairn::client {

namespace {
constexpr Duration kAvoidedFor = 30s;
}  // namespace

NearCopies::Distance NearCopies::distanceTo(const OsdEntry& osd) const {
  // The data of such an OSD is in a bucket, wherever the OSD runs.
  if (osd.deviceClass == schema::DeviceClass::CLOUD) return Distance::kFar;
  if (!location_->host.empty() && osd.host == location_->host) return Distance::kSameHost;
  return !rack_.empty() && osd.rack == rack_ ? Distance::kSameRack : Distance::kFar;
}

void NearCopies::follow(const ClusterMap& map) {
  if (!location_) return;
  rack_ = location_->rack;
  for (const auto& [id, osd] : map.osds)
    if (rack_.empty() && osd.host == location_->host) rack_ = osd.rack;
  const bool found = std::ranges::any_of(
      map.osds, [this](const auto& osd) { return distanceTo(osd.second) != Distance::kFar; });
  if (std::exchange(hasOsds_, found) == found) return;
  const std::string where = location_->host.empty() ? "rack:" + rack_ : "host:" + location_->host;
  if (found)
    env_.log.info("reads prefer near copies", {{"location", where}});
  else  // an error, because the mount command prints no warnings
    env_.log.error(
        "read_near matches no OSD, so all reads go to the primaries; check osd.host and osd.rack",
        {{"location", where}});
}

bool NearCopies::avoids(const OsdEntry& osd) const {
  const auto at = avoided_.find(osd.id);
  return at != avoided_.end() && at->second.incarnation == osd.incarnation &&
         env_.reactor.now() < at->second.until;
}

const OsdEntry* NearCopies::choose(const ClusterMap& map, PoolId poolId, ChunkId chunk) const {
  if (!location_) return nullptr;
  const Pool* pool = map.pool(poolId);
  if (pool == nullptr || pool->erasureCoded()) return nullptr;
  const auto group = map.group(poolId, pool->pgOf(chunk));
  if (!group || (*group)->osds.empty()) return nullptr;
  const OsdEntry* primary = map.osd((*group)->osds.front());
  if (primary == nullptr) return nullptr;
  const OsdEntry* nearest = primary;
  for (OsdId id : (*group)->osds | std::views::drop(1)) {
    const OsdEntry* osd = map.osd(id);
    if (osd != nullptr && osd->up && distanceTo(*osd) < distanceTo(*nearest) && !avoids(*osd))
      nearest = osd;
  }
  return nearest == primary ? nullptr : nearest;
}

void NearCopies::failed(const OsdEntry& osd, const Error& why) {
  const bool onlyThisRead = why.code == Errc::kCorrupt || why.code == Errc::kStaleEpoch ||
                            why.code == Errc::kSessionExpired || why.code == Errc::kCanceled;
  if (onlyThisRead || avoids(osd)) return;
  avoided_[osd.id] = {osd.incarnation, env_.reactor.now() + kAvoidedFor};
  env_.log.warning("a near OSD has failed a read; other copies are used for a while",
                   {{"osd", osd.id.value}, {"reason", why.text()}});
}

}  // namespace cairn::client
