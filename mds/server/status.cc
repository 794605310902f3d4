#include "mds/server/status.h"

#include <algorithm>

#include "common/base/text.h"
#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "common/config/config.h"
#include "mds/cluster/placement.h"
#include "mds/history/events.h"
#include "mds/ops/limits.h"

namespace cairn::mds {
namespace {

std::string osdName(OsdId id) {
  return "osd." + std::to_string(id.value);
}

// True if the group is blocked until this listed OSD, which is down, returns.
bool waitsFor(const ClusterMap& map, const Pool& pool, const PlacementGroup& pg, OsdId id) {
  auto in = [id](const auto& list) { return std::ranges::find(list, id) != list.end(); };
  if (in(pg.osds)) return true;
  if (!in(pg.complete)) return false;
  PlacementGroup up = pg;
  std::erase_if(up.osds, [&map](OsdId member) {
    const OsdEntry* osd = map.osd(member);
    return osd == nullptr || !osd->up;
  });
  return up.inSync() < pool.needed();
}

// The OSD that was made at the address of one that is down.
OsdId successorOf(const ClusterMap& map, const OsdEntry& osd) {
  OsdId last;
  for (const auto& [id, other] : map.osds)
    if (id > osd.id && other.addr == osd.addr) last = id;
  return last;
}

std::string mediumOf(const OsdEntry& osd) {
  return osd.deviceClass == schema::DeviceClass::CLOUD ? "storage" : "disk";
}

using PoolCounts = std::map<PoolId, PgCounts>;

// Describes the unavailable groups that an OSD may have left when it went down; empty if none. The
// map does not list a group's former members, so every group of the OSD's pools counts.
std::string mayNeed(const ClusterMap& map, const PoolCounts& counts, const OsdEntry& osd) {
  if (!osd.in && !osd.autoOut) return {};
  size_t groups = 0;
  std::string pools;
  for (const auto& [id, pool] : map.pools) {
    const uint32_t here = counts.at(id).unavailable;
    if (here == 0 || !pool.acceptsClassOf(osd)) continue;
    // A pool that was never placed has no data.
    if (std::ranges::all_of(pool.pgs, [](const auto& pg) { return pg.osds.empty(); })) continue;
    groups += here;
    pools += (pools.empty() ? "" : ", ") + pool.name;
  }
  if (groups == 0) return {};
  return std::to_string(groups) + " placement groups of " + pools +
         " are unavailable and may need it";
}

// Describes the consequences for the data of an OSD that is down. A resting OSD is still running.
std::string whatFollows(const ClusterMap& map, const PoolCounts& counts, OsdId id,
                        const OsdEntry& osd, bool rests) {
  const OsdId successor = successorOf(map, osd);
  const std::string wayOut =
      rests       ? "; it is back when its " + mediumOf(osd) + " responds normally again"
      : successor ? "; start it again, at another address: " + osdName(successor) + " has this one"
                  : "; start cairn-osd there again";
  // An OSD that was remade at another address is not recognized, so removal is always offered.
  const std::string removal = "cairn osd rm " + std::to_string(id.value);
  const std::string ifGone =
      osd.deviceClass == schema::DeviceClass::CLOUD
          ? "directory is gone, rebuild it (see cairn-cloud(7)); only if its objects are gone too: "
          : "disk is gone for good: ";
  const std::string orRemove = rests ? "" : ", or, if its " + ifGone + removal;
  size_t needing = 0;
  std::string pools;
  for (const auto& [poolId, pool] : map.pools) {
    size_t here = 0;
    for (const PlacementGroup& pg : pool.pgs) here += waitsFor(map, pool, pg, id) ? 1 : 0;
    if (here == 0) continue;
    needing += here;
    pools += (pools.empty() ? "" : ", ") + pool.name;
  }
  if (needing > 0)
    return ": " + std::to_string(needing) + " placement groups of " + pools + " wait for its data" +
           wayOut + orRemove;
  if (const std::string groups = mayNeed(map, counts, osd); !groups.empty())
    return ": " + groups + wayOut + orRemove;
  if (successor)
    return ": other OSDs serve its data, and " + osdName(successor) +
           " has a new store in its place; if the old one will not come back: " + removal;
  if (osd.autoOut)
    return ", for too long: its data is rebuilt on other OSDs where possible" + wayOut + orRemove;
  if (osd.in && osd.inMaintenance())
    return ", in maintenance: other OSDs serve its data, and it is not replaced";
  if (!osd.in) return "; it is out, and nothing waits for it; to forget it: " + removal;
  return ": other OSDs serve its data" + wayOut + orRemove;
}

// Describes the pool's degraded and unavailable groups; empty if none. Rebalancing is not a
// problem.
std::string judgePool(const ClusterMap& map, const Pool& pool, const PgCounts& n) {
  std::string text;
  auto say = [&](uint32_t groups, const char* what) {
    if (groups > 0)
      text += (text.empty() ? "" : ", ") + std::to_string(groups) + " " + std::string(what);
  };
  say(n.unavailable, "are unavailable until OSDs are back (writes wait, and reads may wait)");
  say(n.degraded, pool.erasureCoded() ? "have fewer shards than they should"
                                      : "have fewer copies than they should");
  if (text.empty()) return text;
  text = "pool " + pool.name + ": of its " + std::to_string(pool.pgs.size()) +
         " placement groups, " + text;
  return possibleWidth(map, pool) < pool.width() ? text + "; it " + shortageText(map, pool) : text;
}

// Reports each pool that has too few other OSDs to take the data of an OSD that was put out.
// `cairn osd out` finds these sentences by their beginning.
void judgeMoves(const ClusterMap& map, const OsdEntry& osd, Health& out) {
  if (osd.in || osd.autoOut) return;
  for (const auto& [id, pool] : map.pools) {
    if (!pool.acceptsClassOf(osd)) continue;
    // An OSD that is down has left its groups, so any group that lacks a member may be one of them.
    const bool held = std::ranges::any_of(pool.pgs, [&](const PlacementGroup& pg) {
      return std::ranges::count(pg.osds, osd.id) != 0 ||
             (!osd.up && !pg.osds.empty() && pg.inSync() < pool.width());
    });
    if (!held || possibleWidth(map, pool) >= pool.width()) continue;
    out.add(osdEvent(
        "move-blocked", osd,
        osdName(osd.id) + " is out, but its data cannot move: pool " + pool.name + " " +
            shortageText(map, pool) + " (in an embedded cluster: cairn osd add)" +
            (osd.up ? ", or take it back: cairn osd in " + std::to_string(osd.id.value) : "")));
  }
}

// Reports the OSDs that refuse the groups that should move to them (osd/README.md).
void judgeRoom(const ClusterMap& map, Health& out) {
  std::map<OsdId, size_t> waiting;
  std::map<OsdId, OsdId> leaving;  // for each of these OSDs: a member that was put out, if any
  for (const auto& [poolId, pool] : map.pools)
    for (const PlacementGroup& pg : pool.pgs)
      for (OsdId id : pg.joining) {
        const OsdEntry* osd = map.osd(id);
        if (osd == nullptr || hasRoomForMoves(*osd) || pg.inSync() < pool.width()) continue;
        ++waiting[id];
        for (OsdId member : pg.osds)
          if (const OsdEntry* from = map.osd(member); from && !from->in) leaving[id] = member;
      }
  for (const auto& [id, groups] : waiting) {
    std::string text = "the moves of " + std::to_string(groups) +
                       " placement groups wait for room on " + osdName(id) +
                       ", which keeps the rest for clients: delete files or add OSDs";
    if (auto from = leaving.find(id); from != leaving.end())
      text += ", or take " + osdName(from->second) + " back: cairn osd in " +
              std::to_string(from->second.value);
    out.add(osdEvent("move-blocked", *map.osd(id), std::move(text)));
  }
}

void judgeOsdSpace(const OsdEntry& osd, Health& out) {
  constexpr uint64_t kNearlyFullPercent = 90;
  const bool full = osd.up && isFull(osd);
  if (full)
    out.add(osdEvent(
        "osd-full", osd,
        osdName(osd.id) +
            " is full: writes to its placement groups are refused (ENOSPC), although other OSDs "
            "may have room: delete files, add OSDs, or give it a smaller share "
            "(cairn osd reweight " +
            std::to_string(osd.id.value) + " WEIGHT)"));
  if (osd.bytesTotal == 0 || osd.bytesUsed / kNearlyFullPercent < osd.bytesTotal / 100) return;
  const std::string text = osdName(osd.id) + " is " +
                           std::to_string(osd.bytesUsed / (osd.bytesTotal / 100 + 1)) +
                           " % full: delete files or add OSDs";
  out.alerts.push_back(osdEvent("osd-nearly-full", osd, text));
  if (!full) out.problems.push_back(text);
}

void judgeOsds(const ClusterMap& map, const PoolCounts& counts,
               const std::function<Duration(OsdId)>& downFor,
               const std::map<OsdId, UnfitOsds::Unfit>& unfit, Health& out) {
  for (const auto& [id, osd] : map.osds) {
    const auto u = unfit.find(id);
    std::string text = osdName(id) + " at " + osd.addr;
    if (u != unfit.end()) text += " is not fit to serve: " + u->second.why + ". It";
    if (!osd.up)
      text += (u == unfit.end() ? " on " + (osd.host.empty() ? "an unnamed host" : osd.host) : "") +
              " has been down for " + std::to_string(downFor(id) / 1s) + " s" +
              whatFollows(map, counts, id, osd, u != unfit.end());
    else if (u != unfit.end())
      text += u->second.rests ? " is handing its work over to other OSDs"
                              : " keeps serving, because groups would take no writes without it";
    if (u != unfit.end()) out.alerts.push_back(osdEvent("osd-unfit", osd, text));
    if (!osd.up)
      out.alerts.emplace_back(osdEvent("osd-down", osd, text)).planned = osd.inMaintenance();
    if (!osd.up || u != unfit.end()) out.problems.push_back(std::move(text));
    judgeMoves(map, osd, out);
    judgeOsdSpace(osd, out);
  }
}

// True if some OSDs of the pool are in maintenance, and none of its other OSDs has failed.
bool hasOnlyPlannedAbsences(const ClusterMap& map, const Pool& pool) {
  bool planned = false;
  for (const auto& [id, osd] : map.osds) {
    if (!pool.acceptsClassOf(osd) || (!osd.in && !osd.autoOut)) continue;
    if (!osd.up && !osd.inMaintenance()) return false;
    planned |= osd.inMaintenance();
  }
  return planned;
}

void addPoolProblem(const ClusterMap& map, const Pool& pool, const PgCounts& n, Health& out) {
  if (const std::string why = whyNotPlaced(map, &pool); !why.empty())
    return out.add({"pool-unavailable", pool.name, why});
  const std::string text = judgePool(map, pool, n);
  if (text.empty()) return;
  // An unavailable pool stays degraded too, so that this alert spans the whole loss of redundancy.
  out.add({.kind = "pool-degraded",
           .subject = pool.name,
           .text = text,
           .planned = hasOnlyPlannedAbsences(map, pool)});
  if (n.unavailable > 0) out.alerts.push_back({"pool-unavailable", pool.name, text});
}

// The options of `cairn pool create` for a pool like this one.
std::string creationOptions(const Pool& pool) {
  std::string text = pool.erasureCoded() ? "--ec " + pool.redundancy()
                                         : "--replicas " + std::to_string(pool.replicas);
  if (pool.erasureCoded() && pool.stripeUnit != ops::kEcStripeUnit)
    text += " --stripe-unit " + std::to_string(pool.stripeUnit / kKiB) + "KiB";
  if (pool.minSize != pool.usualMinSize()) text += " --min-size " + std::to_string(pool.minSize);
  if (!pool.anyClass) text += std::string(" --class ") + className(pool.deviceClass);
  if (pool.ssdCopies != 0) text += " --ssd-copies " + std::to_string(pool.ssdCopies);
  if (pool.failureDomain == schema::FailureDomain::RACK) text += " --failure-domain rack";
  if (pool.perDomain > 1) text += " --per-domain " + std::to_string(pool.perDomain);
  if (!pool.primaryDomain.empty()) text += " --primary-domain " + quotedName(pool.primaryDomain);
  if (pool.compression != Compression::kNone)
    text += " --compression " + std::string(compressionName(pool.compression));
  return text;
}

}  // namespace

void Health::add(HistoryEvent problem) {
  if (problem.text.empty()) return;
  problems.push_back(problem.text);
  alerts.push_back(std::move(problem));
}

std::string whyNotPlaced(const ClusterMap& map, const Pool* pool) {
  if (pool == nullptr) {
    return "no pool exists yet: it is created when enough OSDs have registered (" +
           std::to_string(map.osds.size()) + " so far)";
  }
  const bool placed = std::all_of(pool->pgs.begin(), pool->pgs.end(),
                                  [](const PlacementGroup& pg) { return !pg.osds.empty(); });
  if (placed && !pool->pgs.empty()) return {};
  return "pool " + pool->name + " " + shortageText(map, *pool) + perDomainHint(map, *pool);
}

Health judge(const ClusterMap& map, const std::function<Duration(OsdId)>& downFor,
             uint64_t garbageChunks, const std::map<OsdId, UnfitOsds::Unfit>& unfit) {
  Health out;
  uint64_t unavailable = 0, degraded = 0;
  PoolCounts counts;
  for (const auto& [id, pool] : map.pools) counts[id] = countPgs(map, pool);
  judgeOsds(map, counts, downFor, unfit, out);
  judgeRoom(map, out);
  if (map.pools.empty()) out.add({"pool-unavailable", "", whyNotPlaced(map, nullptr)});
  for (const auto& [id, pool] : map.pools) {
    const PgCounts& n = counts[id];
    unavailable += n.unavailable;
    degraded += n.degraded;
    addPoolProblem(map, pool, n, out);
  }
  // An OSD that is out does not affect the health, unless a group waits for it.
  const bool anyDown = std::any_of(map.osds.begin(), map.osds.end(), [](const auto& o) {
    return !o.second.up && (o.second.in || o.second.autoOut);
  });
  if (unavailable > 0 && garbageChunks > 0)
    out.problems.push_back(std::to_string(garbageChunks) +
                           " deleted chunks will be freed when their groups take writes again");
  if (map.pools.empty() || unavailable > 0) {
    out.text = "unavailable";
  } else {
    const bool anyFull = std::any_of(map.osds.begin(), map.osds.end(),
                                     [](const auto& o) { return o.second.up && isFull(o.second); });
    out.text = degraded > 0 || anyDown || anyFull ? "degraded" : "ok";
  }
  return out;
}

std::vector<HistoryEvent> judgeDisks(const ClusterMap& map,
                                     const std::map<OsdId, DiskDamage>& disks, WallNs now) {
  constexpr WallNs kTold = Duration(24h).count();
  std::vector<HistoryEvent> out;
  for (const auto& [id, disk] : disks) {
    const OsdEntry* osd = map.osd(id);
    if (osd == nullptr || disk.lastNs + kTold < now) continue;
    const std::string text =
        "the " + mediumOf(*osd) + " of " + osdName(id) + " on " +
        (osd->host.empty() ? "an unnamed host" : osd->host) + " has damaged " +
        std::to_string(disk.badBlocks) +
        " blocks so far, which are repaired from other copies: if the number grows every "
        "day, replace the " +
        mediumOf(*osd) + " (cairn osd out " + std::to_string(id.value) + ")";
    out.push_back(osdEvent("disk-damaged", *osd, text));
  }
  return out;
}

std::vector<HistoryEvent> judgePoolSpace(const ClusterMap& map) {
  constexpr uint64_t kLeastFreePercent = 15;
  std::vector<HistoryEvent> out;
  for (const auto& [id, pool] : map.pools) {
    if (countPgs(map, pool).unavailable == pool.pgs.size()) continue;  // it lacks OSDs, not space
    const Capacity room = capacity(map, pool);
    if (room.bytesFree < room.bytesTotal / 100 * kLeastFreePercent)
      out.push_back({"pool-nearly-full", pool.name,
                     "pool " + pool.name + " has only " + formatBytes(room.bytesFree) + " of " +
                         formatBytes(room.bytesTotal) + " free; delete files or add OSDs"});
  }
  return out;
}

std::vector<std::string> judgeMaintenance(const ClusterMap& map, WallNs now) {
  std::map<WallNs, std::string> idsByEnd;
  for (const auto& [id, osd] : map.osds)
    if (osd.inMaintenance()) idsByEnd[osd.maintenanceEndsNs] += " " + std::to_string(id.value);
  std::vector<std::string> out;
  for (const auto& [end, ids] : idsByEnd) {
    const auto left = std::chrono::ceil<std::chrono::minutes>(Duration(end - std::min(end, now)));
    out.push_back("OSDs are in maintenance for another " + std::to_string(left.count()) +
                  " min; when the work is done: cairn osd maintenance end" + ids);
  }
  return out;
}

std::vector<std::string> judgeDomains(const ClusterMap& map) {
  std::vector<std::string> out;
  for (const auto& [id, pool] : map.pools) {
    if (std::string text = wrongClassesText(map, pool); !text.empty())
      out.push_back(std::move(text));
    if (!sharesHostsNeedlessly(map, pool)) continue;
    const uint16_t perHost = lowestPerDomain(map, pool, schema::FailureDomain::HOST).value_or(1);
    const std::string limit = std::to_string(perHost);
    out.push_back("pool " + pool.name + " keeps " +
                  (perHost == 1 ? "several " : "more than " + limit + " ") + pool.membersName() +
                  " of some data on one host, although there are enough hosts to keep them "
                  "apart; to move them: cairn pool set " +
                  pool.name + " failure-domain=host" +
                  (perHost == 1 ? "" : " per-domain=" + limit));
  }
  return out;
}

std::vector<std::string> judgeGroupCounts(const ClusterMap& map) {
  std::vector<std::string> out;
  for (const auto& [id, pool] : map.pools)
    if (hasTooFewGroups(map, pool))
      out.push_back("pool " + pool.name + " has too few placement groups (" +
                    std::to_string(pool.pgs.size()) + ") to spread evenly over its " +
                    std::to_string(candidates(map, pool).size()) +
                    " OSDs; to replace it: cairn pool create NEW " + creationOptions(pool) +
                    " --groups " + std::to_string(choosePgCount(map, pool)) +
                    " && cairn pool migrate " + pool.name + " NEW && cairn pool rm " + pool.name);
  return out;
}

}  // namespace cairn::mds
