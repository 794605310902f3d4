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

}  // namespace

Result<void> mayMakeStore(const ClusterMap& map, const std::vector<Endpoint>& addresses,
                          Replace replace, const std::string& directory) {
  const OsdEntry* last = nullptr;  // earlier OSDs at this address are already replaced
  for (const auto& [id, osd] : map.osds)
    if (std::ranges::any_of(addresses, [&](const Endpoint& e) { return e.text() == osd.addr; }))
      last = &osd;
  if (last == nullptr) return {};
  const std::string id = std::to_string(last->id.value),
                    name = "osd." + id + " on " +
                           (last->host.empty() ? "an unnamed host" : last->host);
  if (last->up)
    return fail(Errc::kBusy, name + " serves at " + last->addr + " already, and " + directory +
                                 " holds no store: give this OSD an address of its own "
                                 "(osd.advertise, osd.listen)");
  if (replace == Replace::kAlways) return {};
  const std::string missing = directory + " holds no store, but " + name + " served at " +
                              last->addr + ": mount its disk there, or put the directory back";
  if (const size_t lost = groupsLostWith(map, last->id); lost > 0)
    return fail(Errc::kExists, missing + ". " + std::to_string(lost) +
                                   " placement groups have their only copy on it; if it is gone "
                                   "for good: cairn osd rm " +
                                   id + " --lose-data");
  if (replace == Replace::kSpared) return {};
  return fail(Errc::kExists, missing + "; if it is gone for good: cairn osd rm " + id +
                                 ", and start this OSD again");
}

}  // namespace cairn::osd
