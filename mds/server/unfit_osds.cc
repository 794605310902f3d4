#include "mds/server/unfit_osds.h"

#include <algorithm>

namespace cairn::mds {

bool UnfitOsds::heard(const ClusterMap& map, OsdId id, std::string why, TimePoint now) {
  std::erase_if(unfit_, [&](const auto& u) { return map.osd(u.first) == nullptr; });
  if (why.empty()) {
    unfit_.erase(id);
    return false;
  }
  std::vector<OsdId> resting;
  for (const auto& [other, u] : unfit_)
    if (other != id && u.rests) resting.push_back(other);
  Unfit& unfit = unfit_[id];
  if (unfit.epoch != map.epoch || unfit.beside != resting) {
    unfit.rests = canDoWithout(map, id, resting);
    unfit.epoch = map.epoch;
    unfit.beside = std::move(resting);
  }
  unfit.why = std::move(why);
  unfit.last = now;
  return unfit.rests;
}

std::map<OsdId, UnfitOsds::Unfit> UnfitOsds::since(TimePoint then) const {
  std::map<OsdId, Unfit> out;
  for (const auto& [id, unfit] : unfit_)
    if (unfit.last >= then) out.emplace(id, unfit);
  return out;
}

// Resting OSDs may still be in the member lists.
bool UnfitOsds::canDoWithout(const ClusterMap& map, OsdId id,
                             const std::vector<OsdId>& resting) const {
  auto away = [&](OsdId osd) {
    return osd == id || std::ranges::find(resting, osd) != resting.end() || !map.osd(osd)->up;
  };
  return std::ranges::all_of(groupsOf_(id), [&](const auto& at) {
    const Pool& pool = *map.pool(at.first);
    PlacementGroup left = pool.pgs[at.second.value];
    if (left.osds.empty()) return true;  // nothing is stored there yet
    std::erase_if(left.osds, away);
    return left.inSync() >= std::max<size_t>(pool.minSize, pool.needed());
  });
}

}  // namespace cairn::mds
