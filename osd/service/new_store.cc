#include "osd/service/new_store.h"

#include <algorithm>

namespace cairn::osd {
namespace {

// Groups whose data could not be read without the OSD.
size_t groupsLostWith(const ClusterMap& map, OsdId id) {
  size_t lost = 0;
  for (const auto& [poolId, pool] : map.pools)
    for (const PlacementGroup& group : pool.pgs) {
      PlacementGroup rest = group;
      if (std::erase(rest.osds, id) + std::erase(rest.complete, id) == 0) continue;
      if (rest.upToDate() < pool.needed()) ++lost;
    }
  return lost;
}

// `old` is the last OSD that had our address.
Result<void> mayReplace(const ClusterMap& map, const OsdEntry& old, Replace replace,
                        const std::string& directory) {
  const std::string id = std::to_string(old.id.value),
                    name = "osd." + id + " on " + (old.host.empty() ? "an unnamed host" : old.host);
  if (old.up)
    return fail(Errc::kBusy, name + " serves at " + old.addr + " already, and " + directory +
                                 " holds no store: give this OSD an address of its own "
                                 "(osd.advertise, osd.listen)");
  if (replace == Replace::kAlways) return {};
  // A replacement would download and upload all data again, and leave the old objects behind.
  const bool inBucket = old.deviceClass == schema::DeviceClass::CLOUD;
  const std::string remedy = inBucket ? "rebuild the directory from its bucket (cairn-cloud(7))"
                                      : "put the directory back";
  const std::string missing = directory + " holds no store, but " + name + " served at " +
                              old.addr + ": mount its disk there, or " + remedy;
  if (const size_t lost = groupsLostWith(map, old.id); lost > 0)
    return fail(Errc::kExists, missing + ". " + std::to_string(lost) +
                                   " placement groups have their only copy on it; if it is gone "
                                   "for good: cairn osd rm " +
                                   id + " --lose-data");
  if (replace == Replace::kSpared && !inBucket) return {};
  return fail(Errc::kExists, missing + "; if it is gone for good: cairn osd rm " + id +
                                 ", and start this OSD again");
}

}  // namespace

Result<void> mayMakeStore(const ClusterMap& map, const std::vector<Endpoint>& addresses,
                          Replace replace, const std::string& directory) {
  for (const Endpoint& address : addresses) {
    const OsdEntry* last = nullptr;  // earlier OSDs at this address are already replaced
    for (const auto& [id, osd] : map.osds)
      if (osd.addr == address.text()) last = &osd;
    if (last != nullptr) TRY(mayReplace(map, *last, replace, directory));
  }
  return {};
}

}  // namespace cairn::osd
