// Begins, prolongs or ends the *maintenance* of OSDs: a period in which an administrator may stop
// them. An OSD in maintenance serves as usual while it runs. While it is down it is not marked
// lost, so its data is not rebuilt elsewhere.
//
// A maintenance begins only if each placement group of its OSDs would accept writes without all the
// OSDs in maintenance. The check and the change are one command, so two administrators cannot
// together stop too many OSDs. The check covers the group's in-sync members, and also its target,
// because the group may finish moving during the maintenance. A maintenance ends only if its OSDs
// are up and have caught up. `force` turns both checks off.
//
// Errors: kNotFound (no such OSD); kInvalid (a pool can never do without these OSDs); kBusy (a
// check may pass later).
#include <algorithm>
#include <set>

#include "mds/ops/groups.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {
namespace {

using OsdSet = std::set<OsdId>;

std::string osdList(const OsdSet& ids) {
  constexpr size_t kNamed = 8;
  std::string text;
  size_t named = 0;
  for (OsdId id : ids) {
    if (named++ == kNamed) return text + " and " + std::to_string(ids.size() - kNamed) + " more";
    text += (text.empty() ? "osd." : ", osd.") + std::to_string(id.value);
  }
  return text;
}

std::string osdsAre(const OsdSet& ids) {
  return osdList(ids) + (ids.size() == 1 ? " is " : " are ");
}

size_t countOutside(const std::vector<OsdId>& members, const OsdSet& ids) {
  return std::ranges::count_if(members, [&](OsdId id) { return !ids.contains(id); });
}

// The groups of one pool that would accept no writes, and the other OSDs that these groups lack.
struct Shortage {
  size_t groups = 0;
  bool lasting = false;  // some group needs the requested OSDs even if all others are in sync
  OsdSet inMaintenance, down, behind;
};

// Checks the groups of the OSDs in `entering`, a subset of `requested`.
Shortage shortageOf(const ClusterState& cluster, const Pool& pool, const OsdSet& requested,
                    const OsdSet& entering) {
  const ClusterMap& map = cluster.map;
  const size_t needed = std::max<size_t>(pool.minSize, pool.needed());
  OsdSet stopped = requested;
  for (const auto& [id, osd] : map.osds)
    if (osd.inMaintenance()) stopped.insert(id);
  Shortage shortage;
  for (size_t i = 0; i < pool.pgs.size(); ++i) {
    PlacementGroup left = pool.pgs[i];
    const std::vector<OsdId>& target = cluster.targets.at(pool.id)[i];
    std::vector<OsdId> involved = left.osds;
    involved.insert(involved.end(), target.begin(), target.end());
    if (left.osds.empty() || countOutside(involved, entering) == involved.size()) continue;
    std::erase_if(left.osds, [&](OsdId id) { return stopped.contains(id) || !map.osd(id)->up; });
    if (left.inSync() >= needed && countOutside(target, stopped) >= needed) continue;
    ++shortage.groups;
    // A target that lacks a lost OSD gets it back when that OSD returns.
    const size_t ofTarget = target.size() - countOutside(target, requested);
    shortage.lasting = shortage.lasting || pool.width() - ofTarget < needed;
    for (OsdId id : involved) {
      if (requested.contains(id) || std::ranges::count(left.osds, id) != 0) continue;
      const OsdEntry& osd = *map.osd(id);
      if (osd.inMaintenance())
        shortage.inMaintenance.insert(id);
      else
        (osd.up ? shortage.behind : shortage.down).insert(id);
    }
  }
  return shortage;
}

Error refusal(const Pool& pool, const OsdSet& requested, const Shortage& shortage) {
  std::string text = "without " + osdList(requested) + ", " + std::to_string(shortage.groups) +
                     " placement groups of pool " + pool.name + " would accept no writes";
  if (shortage.lasting)
    return Error{Errc::kInvalid, text + ": they need " + std::to_string(pool.minSize) +
                                     " of their " + std::to_string(pool.width()) +
                                     " OSDs (min-size)"};
  std::string causes;
  for (const auto& [ids, state] : {std::pair{&shortage.inMaintenance, "in maintenance"},
                                   {&shortage.down, "down"},
                                   {&shortage.behind, "not in sync yet"}})
    if (!ids->empty()) causes += (causes.empty() ? ", because " : "; ") + osdsAre(*ids) + state;
  return Error{Errc::kBusy,
               text + (causes.empty() ? ", because the pool has too few OSDs" : causes)};
}

Result<void> checkDispensable(const ClusterState& cluster, const OsdSet& requested) {
  OsdSet entering = requested;
  // An OSD in maintenance that still runs is checked again: another OSD may have failed since.
  std::erase_if(entering, [&](OsdId id) {
    return cluster.map.osd(id)->inMaintenance() && !cluster.map.osd(id)->up;
  });
  Result<void> verdict;
  for (const auto& [id, pool] : cluster.map.pools) {
    const Shortage shortage = shortageOf(cluster, pool, requested, entering);
    if (shortage.groups != 0) verdict = fail(refusal(pool, requested, shortage));
    if (shortage.lasting) break;
  }
  return verdict;
}

Result<void> checkCaughtUp(const ClusterMap& map, const OsdSet& requested) {
  OsdSet absent = requested;
  std::erase_if(absent, [&](OsdId id) { return map.osd(id)->up; });
  if (!absent.empty()) return fail(Errc::kBusy, osdsAre(absent) + "down");
  for (const auto& [poolId, pool] : map.pools)
    for (const PlacementGroup& group : pool.pgs)
      for (OsdId id : group.joining)
        if (requested.contains(id) && group.inSync() < pool.width()) absent.insert(id);
  if (!absent.empty()) return fail(Errc::kBusy, osdsAre(absent) + "catching up");
  return {};
}

}  // namespace

Result<void> osdMaintenance(OpContext& ctx, schema::OsdMaintenance::Reader args) {
  OsdSet requested;
  for (uint32_t id : args.getOsds()) {
    if (ctx.cluster().map.osd(OsdId(id)) == nullptr)
      return fail(Errc::kNotFound, "there is no osd." + std::to_string(id));
    requested.emplace(id);
  }
  const Duration length = std::chrono::seconds(args.getForSec());
  if (!args.getForce())
    TRY(length == 0s ? checkCaughtUp(ctx.cluster().map, requested)
                     : checkDispensable(ctx.cluster(), requested));
  const int64_t endsNs = length == 0s ? 0 : ctx.timeNs() + length.count();
  ClusterState& cluster = ctx.changeCluster();
  bool changed = false;
  for (OsdId id : requested) {
    int64_t& stored = cluster.map.osds.at(id).maintenanceEndsNs;
    if (args.getExpired() && stored > ctx.timeNs()) continue;  // prolonged meanwhile
    changed = std::exchange(stored, endsNs) != endsNs || changed;
  }
  if (changed) newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
