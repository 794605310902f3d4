#include "mds/cluster/rebuild_room.h"

#include <algorithm>
#include <functional>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "mds/cluster/seating.h"

namespace cairn::mds {
namespace {

// Bounds the product of losses, OSDs and pools, because other requests wait meanwhile.
constexpr size_t kMostTrialWork = 8192;
constexpr size_t kHybridWork = 8;  // a hybrid pool counts as this many pools

struct Loss {
  std::vector<OsdId> osds;
  uint64_t bytes = 0;
};

// The losses to try: for each class, the domains that hold most data in it.
std::set<std::vector<OsdId>> largestLosses(const ClusterMap& map, schema::FailureDomain kind) {
  size_t work = 1;
  for (const auto& [id, pool] : map.pools)
    work += map.osds.size() * (pool.ssdCopies != 0 ? kHybridWork : 1);
  std::set<std::vector<OsdId>> largest;
  for (const auto deviceClass : {schema::DeviceClass::SSD, schema::DeviceClass::HDD}) {
    std::map<std::string, Loss> byName;
    for (const auto& [id, osd] : map.osds) {
      if (!osd.in || osd.deviceClass == schema::DeviceClass::CLOUD) continue;
      Loss& loss = byName[osd.domain(kind)];
      loss.osds.push_back(id);
      loss.bytes += osd.deviceClass == deviceClass ? osd.bytesUsed : 0;
    }
    std::vector<Loss> losses;
    for (auto& [name, loss] : byName)
      if (loss.bytes != 0) losses.push_back(std::move(loss));
    std::ranges::sort(losses, std::greater{}, &Loss::bytes);
    losses.resize(std::min(losses.size(), 1 + kMostTrialWork / work));
    for (Loss& loss : losses) largest.insert(std::move(loss.osds));
  }
  return largest;
}

// The bytes that each OSD of `osds` should hold. Counts only the pools of `map` that are meant to
// survive a loss of this kind.
std::map<OsdId, uint64_t> dueBytes(const ClusterMap& map, const ClusterMap& osds,
                                   schema::FailureDomain kind,
                                   const std::map<PoolId, uint64_t>& bytes) {
  std::map<OsdId, uint64_t> due;
  for (const auto& [id, pool] : map.pools) {
    if (pool.spare() == 0 || pool.failureDomain < kind || bytes.at(id) == 0) continue;
    Seating seating(osds, pool);
    if (pool.ssdCopies != 0 && seating.seats < pool.width())
      seating = {map, pool};  // nothing moves
    const std::vector<uint32_t> shares = sharesOf(seating, pool);
    for (size_t i = 0; i < shares.size(); ++i)
      due[seating.osds[i].id] += shares[i] * memberBytes(bytes.at(id), pool);
  }
  return due;
}

std::string roomWarning(const OsdEntry& lost, schema::FailureDomain kind, OsdId full) {
  const bool ofHost = kind == schema::FailureDomain::HOST;
  const std::string name = ofHost ? quotedName(lost.host) : std::to_string(lost.id.value);
  return (ofHost ? "if the host " : "if osd.") + name +
         " fails, the rebuild of its data would fill osd." + std::to_string(full.value) +
         "; delete files or add OSDs. Details: cairn plan --lose " + (ofHost ? "host=" : "") + name;
}

std::string tryLosses(const ClusterMap& map, const std::map<PoolId, uint64_t>& bytes) {
  ClusterMap rest;
  rest.osds = map.osds;
  for (const auto kind : {schema::FailureDomain::OSD, schema::FailureDomain::HOST}) {
    auto before = dueBytes(map, map, kind, bytes);
    for (const std::vector<OsdId>& lost : largestLosses(map, kind)) {
      for (OsdId id : lost) rest.osds.at(id).in = false;
      for (const auto& [id, due] : dueBytes(map, rest, kind, bytes))
        if (due > before[id] + roomOn(map.osds.at(id)))
          return roomWarning(map.osds.at(lost.front()), kind, id);
      for (OsdId id : lost) rest.osds.at(id).in = true;
    }
  }
  return {};
}

}  // namespace

std::optional<std::string> RebuildRoom::warning(const ClusterMap& map,
                                                const std::map<PoolId, uint64_t>& bytes) {
  std::vector<uint64_t> sizes;
  uint64_t step = UINT64_MAX;
  for (const auto& [id, osd] : map.osds) {
    sizes.push_back(roomOn(osd));
    step = std::min(step, osd.bytesTotal / 100);
  }
  for (const auto& [id, size] : bytes) sizes.push_back(size);
  const auto similar = [step](uint64_t a, uint64_t b) {
    return std::max(a, b) - std::min(a, b) <= step;
  };
  if (epoch_ == map.epoch && std::ranges::equal(sizes, sizes_, similar)) return warning_;
  epoch_ = map.epoch;
  sizes_ = std::move(sizes);
  const bool settled = std::ranges::all_of(map.pools, [&](const auto& entry) {
    return bytes.at(entry.first) == 0 ||
           countPgs(map, entry.second).clean == entry.second.pgs.size();
  });
  if (settled && !map.rebalancePaused) warning_ = tryLosses(map, bytes);
  return warning_;
}

std::optional<std::string> RebuildRoom::lastingWarning(const ClusterMap& map,
                                                       const std::map<PoolId, uint64_t>& bytes,
                                                       TimePoint now) {
  if (warning(map, bytes).value_or("").empty()) {
    warnedSince_.reset();
    return warning_;
  }
  if (!warnedSince_) warnedSince_ = now;
  return now - *warnedSince_ >= 1min ? warning_ : std::nullopt;
}

}  // namespace cairn::mds
