#include "mds/server/osd_monitor.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "common/config/config.h"
#include "common/logging/log.h"
#include "mds/ops/osds.h"

namespace cairn::mds {
namespace {

std::string osdLabel(OsdId id) {
  return "osd." + std::to_string(id.value);
}

bool isUnavailable(const ClusterMap& map, OsdMonitor::GroupKey key) {
  const Pool* pool = map.pool(key.first);
  return pool != nullptr && key.second.value < pool->pgs.size() &&
         pgState(map, *pool, pool->pgs[key.second.value]) == PgState::kUnavailable;
}

}  // namespace

OsdMonitor::OsdMonitor(Env& env, StateMachine& state, Proposer& proposer, Options options)
    : env_(env), state_(state), proposer_(proposer), options_(options), judging_(env.reactor) {}

void OsdMonitor::start() {
  heard_.clear();
  for (const auto& [id, osd] : state_.map().osds) {
    Heard& heard = heardOf(osd);
    if (!osd.up) heard.actsOn.reset();  // its lease had expired when it was marked down
  }
  writableSince_ = env_.reactor.now();
}

// An OSD that this process has not heard from may act on any map.
OsdMonitor::Heard& OsdMonitor::heardOf(const OsdEntry& osd) {
  auto [it, isNew] = heard_.try_emplace(osd.id);
  if (isNew) {
    it->second.last = it->second.downSince = env_.reactor.now();
    it->second.incarnation = osd.incarnation;
    it->second.actsOn = MapEpoch{};
  }
  return it->second;
}

void OsdMonitor::registered(OsdId id) {
  const OsdEntry& osd = *state_.map().osd(id);
  auto [it, isNew] = heard_.try_emplace(id);
  Heard& heard = it->second;
  heard.last = heard.downSince = env_.reactor.now();
  if (!isNew && heard.incarnation == osd.incarnation) return;
  // A new incarnation. At the same address, the previous one has ended, or this one could not
  // listen there. At another address, the previous one has no lease (mutations.cc).
  heard.incarnation = osd.incarnation;
  heard.actsOn.reset();
  heard.told = heard.toldKept = false;
  heard.progress = 0;
  heard.chunksLeft = heard.bytesLeft = heard.bytesDone = 0;
}

void OsdMonitor::forgive(Duration gap, TimePoint now) {
  for (auto& [id, h] : heard_) {
    h.last = std::min(now, h.last + gap);
    h.downSince = std::min(now, h.downSince + gap);
  }
}

Task<Result<void>> OsdMonitor::setState(std::vector<OsdId> ids, bool up) {
  Draft draft(ids.size() * 4 + 16);
  auto list = draft.mutation().initOsdState(static_cast<uint32_t>(ids.size()));
  for (uint32_t i = 0; i < ids.size(); ++i) {
    list[i].setId(ids[i].value);
    list[i].setUp(up);
  }
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  co_return Result<void>{};
}

void OsdMonitor::note(Heard& heard, schema::Heartbeat::Reader beat) {
  heard.last = heard.downSince = env_.reactor.now();
  ++heard.beats;
  heard.reported = MapEpoch{beat.getMapEpoch()};
  heard.progress = std::max(heard.progress, beat.getProgress());
  heard.bytesUsed = beat.getBytesUsed();
  heard.bytesTotal = beat.getBytesTotal();
  const OsdEntry* osd = state_.map().osd(OsdId{beat.getOsd()});
  const bool inBucket = osd != nullptr && osd->deviceClass == schema::DeviceClass::CLOUD;
  if (inBucket && beat.getUnfit().size() != 0) writableSince_ = heard.last;
  heard.bytesReserved = beat.getBytesReserved();
  heard.nearlyFull = beat.getNearlyFull();
  auto recovery = beat.getRecovery();
  heard.chunksLeft = recovery.getChunksLeft();
  heard.bytesLeft = recovery.getBytesLeft();
  heard.slowedTo = recovery.getSlowedTo();
  // The first heartbeat is only a baseline for the rate.
  if (heard.told && recovery.getBytesDone() > heard.bytesDone)
    recovered_.add(heard.last, recovery.getBytesDone() - heard.bytesDone);
  heard.bytesDone = recovery.getBytesDone();
  heard.told = true;
  heard.activity = Activity::read(beat.getActivity());
  auto scrub = beat.getScrub();
  heard.scrub = {scrub.getGroupsLeft(), scrub.getErrorsFound(), scrub.getErrorsRepaired(),
                 scrub.getUnrepairable(), scrub.getOldestNs()};
  heard.disk = {beat.getBadBlocks(), beat.getLastBadNs()};
  heard.detour = std::string_view(beat.getDetour().cStr()).substr(0, 256);
  heard.damaged.clear();
  for (auto group : scrub.getDamaged())
    heard.damaged.emplace(PoolId{group.getPool()}, PgIndex{group.getPg()});
  // An OSD that has no map yet cannot tell which groups it has left.
  if (beat.getMapEpoch() != 0) {
    heard.kept.clear();
    heard.toldKept = true;
  }
  for (auto group : scrub.getKept())
    heard.kept.emplace(PoolId{group.getPool()}, PgIndex{group.getPg()});
}

Task<Result<void>> OsdMonitor::heartbeat(schema::Heartbeat::Reader beat) {
  const OsdId id{beat.getOsd()};
  // The map may change during a wait, so recheck everything afterwards.
  bool waited = false;
  while (true) {
    const OsdEntry* osd = state_.map().osd(id);
    if (osd == nullptr) co_return fail(Errc::kNotFound, osdLabel(id) + " is not registered");
    if (osd->incarnation != beat.getIncarnation())
      co_return fail(Errc::kNotFound,
                     osdLabel(id) + " was registered by another run of the daemon");
    Heard& heard = heardOf(*osd);
    if (!waited) note(heard, beat);
    waited = true;
    if (heard.judged) {
      (void)co_await judging_.lock();
      continue;
    }
    if (osd->up) {
      // The OSD certainly has the epoch that it reported, but may hold a lease on a map older than
      // ours. If it has no lease, this reply gives it the first, on the current map.
      heard.actsOn =
          heard.actsOn ? std::max(*heard.actsOn, MapEpoch{beat.getMapEpoch()}) : state_.map().epoch;
      co_return Result<void>{};
    }
    env_.log.info("osd is back", {{"osd", id.value}, {"addr", osd->addr}});
    std::vector<OsdId> ids(1, id);
    CO_TRY(co_await setState(std::move(ids), true));
  }
}

void OsdMonitor::resigned(OsdId id) {
  const OsdEntry* osd = state_.map().osd(id);
  if (osd != nullptr && osd->up) heardOf(*osd).last = env_.reactor.now() - 2 * options_.lease;
}

Task<void> OsdMonitor::callDown(std::vector<OsdId> silent) {
  auto judging = co_await judging_.lock();
  const auto done = co_await setState(silent, false);
  for (OsdId id : silent) {
    auto it = heard_.find(id);
    if (it == heard_.end()) continue;
    it->second.judged = false;
    if (!done) continue;
    it->second.actsOn.reset();
    it->second.chunksLeft = it->second.bytesLeft = 0;
  }
}

Task<void> OsdMonitor::check() {
  const TimePoint now = env_.reactor.now();
  std::erase_if(heard_, [this](const auto& h) { return state_.map().osd(h.first) == nullptr; });
  std::vector<OsdId> silent;
  for (const auto& [id, osd] : state_.map().osds) {
    if (!osd.up) continue;
    Heard& heard = heardOf(osd);
    // The margin is for clocks that run at different speeds.
    if (now - heard.last <= options_.lease + options_.lease / 4) continue;
    silent.push_back(id);
    heard.judged = true;
    heard.downSince = heard.last;
    env_.log.warning(
        "osd is down",
        {{"osd", id.value}, {"addr", osd.addr}, {"silent_ms", (now - heard.last) / 1ms}});
  }
  if (!silent.empty()) co_await callDown(std::move(silent));
  co_await watchMaintenance();
  if (auto ids = lost(); !ids.empty() && whyNotOut().empty()) {
    Draft draft(ids.size() + 16);
    auto list = draft.mutation().initOsdsLost(static_cast<uint32_t>(ids.size()));
    for (uint32_t i = 0; i < ids.size(); ++i) {
      list.set(i, ids[i].value);
      env_.log.warning("osd is lost: its data is rebuilt on other OSDs", {{"osd", ids[i].value}});
    }
    (void)co_await proposer_.propose(std::move(draft));
  }
  if (!writable()) writableSince_ = env_.reactor.now();
}

Task<Result<void>> OsdMonitor::rollCall(Waiters& waiters, Caller& caller) {
  std::map<OsdId, uint64_t> awaited;
  for (const auto& [id, osd] : state_.map().osds) awaited[id] = beats(id) + 2;
  co_return co_await waiters.until(caller, [&] {
    std::erase_if(awaited, [this](const auto& entry) {
      const OsdEntry* osd = state_.map().osd(entry.first);
      return osd == nullptr || !osd->up || beats(entry.first) >= entry.second;
    });
    return awaited.empty();
  });
}

Task<void> OsdMonitor::watchMaintenance() {
  std::vector<OsdId> over;
  for (const auto& [id, osd] : state_.map().osds) {
    if (!osd.inMaintenance()) continue;
    if (auto it = heard_.find(id); it != heard_.end()) it->second.excusedAt = env_.reactor.now();
    if (osd.maintenanceEndsNs <= env_.reactor.wallNow()) over.push_back(id);
  }
  if (over.empty()) co_return;
  Draft draft(over.size() + 16);
  auto end = draft.mutation().initOsdMaintenance();
  end.setExpired(true);
  end.setForce(true);
  auto list = end.initOsds(static_cast<uint32_t>(over.size()));
  for (uint32_t i = 0; i < over.size(); ++i) {
    list.set(i, over[i].value);
    env_.log.warning("the time for an osd's maintenance has run out", {{"osd", over[i].value}});
  }
  (void)co_await proposer_.propose(std::move(draft));  // after a failure the next call repeats it
}

Task<void> OsdMonitor::recordProgress() {
  std::vector<OsdId> changed;
  // An unreadable record counts as 0, so that it is written again.
  for (const auto& [id, heard] : heard_)
    if (state_.map().osd(id) != nullptr && heard.progress > state_.progressOf(id).value_or(0))
      changed.push_back(id);
  if (changed.empty()) co_return;
  Draft draft(changed.size() * 3 + 16);
  auto list = draft.mutation().initOsdProgress(static_cast<uint32_t>(changed.size()));
  for (uint32_t i = 0; i < changed.size(); ++i) {
    const Heard& heard = heard_.at(changed[i]);
    list[i].setId(changed[i].value);
    list[i].setIncarnation(heard.incarnation);
    list[i].setProgress(heard.progress);
  }
  (void)co_await proposer_.propose(std::move(draft));  // after a failure the next call repeats it
}

void OsdMonitor::warnIfSetBack(schema::OsdRegister::Reader registration) const {
  const Uuid store{registration.getUuid().getHi(), registration.getUuid().getLo()};
  for (const auto& [id, osd] : state_.map().osds)
    if (osd.uuid == store && ops::isSetBack(osd, state_.progressOf(id).value_or(0), registration))
      env_.log.warning("osd has lost changes: its store is an old copy, or its disk ignores syncs",
                       {{"osd", id.value}});
}

// OSDs that have been down for too long. Their data is not given up: an OSD keeps the groups whose
// data no other OSD can have (mds/ops/groups.h).
std::vector<OsdId> OsdMonitor::lost() const {
  std::vector<OsdId> ids;
  if (options_.outAfter == Duration::zero()) return ids;
  for (const auto& [id, osd] : state_.map().osds) {
    if (osd.up || !osd.in || osd.inMaintenance() || downFor(id) <= options_.outAfter) continue;
    // The cause is usually an outage of the service, and a rebuild would cost money.
    if (osd.deviceClass == schema::DeviceClass::CLOUD) continue;
    // A maintenance may end just before the OSD is back, so its end restarts the wait.
    const auto excusedAt = heard_.at(id).excusedAt;
    if (!excusedAt || env_.reactor.now() - *excusedAt > options_.outAfter) ids.push_back(id);
  }
  return ids;
}

// Many OSDs down at once suggest a network or power failure. If all were put out, the first to
// return would get all data and fill up. So no OSD is put out while more than a quarter are down.
// Up to two are always allowed, so that small clusters heal themselves. OSDs already put out
// automatically count too, or the rest would follow a few at a time. OSDs in maintenance do not
// count as down, because the cause is known.
std::string OsdMonitor::massFailure() const {
  constexpr size_t kAlways = 2;
  size_t all = 0, down = 0;
  for (const auto& [id, osd] : state_.map().osds) {
    if ((!osd.in && !osd.autoOut) || osd.deviceClass == schema::DeviceClass::CLOUD) continue;
    ++all;
    down += osd.up || osd.inMaintenance() ? 0 : 1;
  }
  if (down <= std::max(kAlways, all / 4)) return {};
  return std::to_string(down) + " of " + std::to_string(all) +
         " OSDs are down. The cause may be a network or power failure, so none of them is marked "
         "out automatically. To rebuild an OSD's data on other OSDs: cairn osd out ID";
}

std::string OsdMonitor::whyNotOut() const {
  return lost().empty() ? "" : massFailure();
}

bool OsdMonitor::mayHoldRebuild() const {
  return !massFailure().empty() &&
         std::ranges::any_of(state_.map().osds, [this](const auto& entry) {
           return !entry.second.up && entry.second.in && downFor(entry.first) <= options_.outAfter;
         });
}

bool OsdMonitor::writable() {
  const ClusterMap& map = state_.map();
  if (writableAt_ == map.epoch) return writable_;
  writableAt_ = map.epoch;
  writable_ = std::ranges::all_of(map.pools, [&map](const auto& p) {
    return std::ranges::all_of(p.second.pgs, [&](const PlacementGroup& g) {
      return g.osds.empty() || pgState(map, p.second, g) != PgState::kUnavailable;
    });
  });
  return writable_;
}

MapEpoch OsdMonitor::adopted() const {
  MapEpoch oldest = state_.map().epoch;
  for (const auto& [id, h] : heard_)
    if (h.actsOn) oldest = std::min(oldest, *h.actsOn);
  return oldest;
}

bool OsdMonitor::allReported(MapEpoch epoch) const {
  return std::ranges::all_of(state_.map().osds, [&](const auto& entry) {
    const auto it = heard_.find(entry.first);
    return !entry.second.up || (it != heard_.end() && it->second.reported >= epoch);
  });
}

uint64_t OsdMonitor::beats(OsdId id) const {
  auto it = heard_.find(id);
  return it == heard_.end() ? 0 : it->second.beats;
}

ClusterMap OsdMonitor::currentMap() const {
  ClusterMap map = state_.map();
  for (auto& [id, key] : map.keys.all) key.permitSecret.reset();
  for (const auto& [id, h] : heard_) {
    auto it = map.osds.find(id);
    if (it == map.osds.end() || !h.told) continue;
    it->second.bytesUsed = h.bytesUsed;
    it->second.bytesTotal = h.bytesTotal;
    it->second.bytesReserved = h.bytesReserved;
  }
  return map;
}

const std::map<PoolId, std::vector<ScarceOsd>>& OsdMonitor::scarce() const {
  if (env_.reactor.now() < scarceValidUntil_) return scarce_;
  scarceValidUntil_ = env_.reactor.now() + 250ms;  // about the interval of heartbeats
  std::map<OsdId, double> freeParts;
  for (const auto& [id, h] : heard_) {
    OsdEntry osd;
    osd.bytesUsed = h.bytesUsed;
    osd.bytesTotal = h.bytesTotal;
    osd.bytesReserved = h.bytesReserved;
    if (osd.bytesTotal != 0) freeParts[id] = freePart(osd);
  }
  scarce_.clear();
  for (const auto& [id, pool] : state_.map().pools)
    if (auto osds = findScarceOsds(pool, freeParts); !osds.empty()) scarce_[id] = std::move(osds);
  return scarce_;
}

std::vector<PoolId> OsdMonitor::nearlyFull() const {
  const ClusterMap& map = state_.map();
  std::vector<const OsdEntry*> full;
  for (const auto& [id, h] : heard_)
    if (const OsdEntry* osd = h.nearlyFull ? map.osd(id) : nullptr; osd != nullptr && osd->up)
      full.push_back(osd);
  std::vector<PoolId> out;
  if (full.empty()) return out;
  for (const auto& [id, pool] : map.pools)
    if (std::ranges::any_of(full, [&](const OsdEntry* osd) { return serves(*osd, pool); }))
      out.push_back(id);
  return out;
}

Duration OsdMonitor::downFor(OsdId id) const {
  auto it = heard_.find(id);
  return it == heard_.end() ? Duration::zero() : env_.reactor.now() - it->second.downSince;
}

size_t OsdMonitor::upCount() const {
  size_t n = 0;
  for (const auto& [id, osd] : state_.map().osds) n += osd.up ? 1 : 0;
  return n;
}

std::map<OsdId, Activity> OsdMonitor::activities() const {
  std::map<OsdId, Activity> out;
  for (const auto& [id, osd] : state_.map().osds)
    if (auto it = heard_.find(id); osd.up && it != heard_.end() && it->second.told)
      out.emplace(id, it->second.activity);
  return out;
}

RecoveryProgress OsdMonitor::recovery() const {
  RecoveryProgress sum;
  for (const auto& [id, h] : heard_) {
    sum.chunksLeft += h.chunksLeft;
    sum.bytesLeft += h.bytesLeft;
  }
  sum.bytesPerSec = recovered_.perSecond(env_.reactor.now());
  return sum;
}

ScrubProgress OsdMonitor::scrub() const {
  std::set<OsdId> primaries;
  for (const auto& [id, pool] : state_.map().pools)
    for (const PlacementGroup& group : pool.pgs)
      if (!group.osds.empty()) primaries.insert(group.osds.front());
  ScrubProgress sum;
  for (const auto& [id, h] : heard_) {
    sum.errorsFound += h.scrub.errorsFound;
    sum.errorsRepaired += h.scrub.errorsRepaired;
    // The other figures describe groups. The new primaries report for those of a dead OSD.
    if (!primaries.contains(id)) continue;
    sum.groupsLeft += h.scrub.groupsLeft;
    sum.unrepairable += h.scrub.unrepairable;
    if (h.scrub.oldestNs != 0 && (sum.oldestNs == 0 || h.scrub.oldestNs < sum.oldestNs))
      sum.oldestNs = h.scrub.oldestNs;
  }
  return sum;
}

std::string OsdMonitor::detours() const {
  size_t count = 0;
  std::string example;
  for (const auto& [id, h] : heard_) {
    const OsdEntry* osd = state_.map().osd(id);
    if (osd != nullptr && osd->up && !h.detour.empty() && ++count == 1)
      example = osdLabel(id) + " reports that " + h.detour;
  }
  if (count == 0) return {};
  return "osd.peer_network fails for " + std::to_string(count) +
         " of the OSDs, so copies use the main network; " + example +
         "; check its addresses, links and MTU";
}

std::string OsdMonitor::slowedRecovery() const {
  size_t count = 0;
  std::string example;
  for (const auto& [id, h] : heard_)
    if (h.slowedTo != 0 && h.chunksLeft != 0 && ++count == 1)
      example = formatBytes(h.slowedTo) + "/s on " + osdLabel(id);
  if (count == 0) return {};
  return "a limit slows the recovery on " + std::to_string(count) + " of the OSDs (" + example +
         "); see: cairn config show osd.recovery_limit";
}

std::map<OsdId, DiskDamage> OsdMonitor::damagedDisks() const {
  std::map<OsdId, DiskDamage> out;
  for (const auto& [id, h] : heard_)
    if (h.disk.badBlocks != 0) out[id] = h.disk;
  return out;
}

Result<std::set<OsdMonitor::GroupKey>> OsdMonitor::damaged(
    schema::OsdRemove::Reader removal) const {
  const ClusterMap& map = state_.map();
  const OsdId removed{removal.getId()};
  std::set<GroupKey> out;
  for (const auto& [id, osd] : map.osds) {
    auto it = heard_.find(id);
    if (osd.up && (it == heard_.end() || !it->second.told))
      return fail(Errc::kBusy, osdLabel(id) +
                                   " was started a moment ago and has not yet reported whether its "
                                   "data is intact: try again in a second");
    if (it == heard_.end() || id == removed) continue;
    const Heard& heard = it->second;
    for (const GroupKey& group : heard.damaged)
      if (osd.up || isUnavailable(map, group)) out.insert(group);
    if (heard.scrub.unrepairable == 0 || !heard.damaged.empty()) continue;
    // An OSD of the first release reports only a count, so suspect every group that it leads.
    for (const auto& [poolId, pool] : map.pools)
      for (uint32_t i = 0; i < pool.pgs.size(); ++i)
        if (!pool.pgs[i].osds.empty() && pool.pgs[i].osds.front() == id)
          out.emplace(poolId, PgIndex{i});
  }
  const auto own = heard_.find(removed);
  if (own != heard_.end() && !removal.getLoseData())
    if (std::ranges::any_of(own->second.kept, [&](GroupKey group) { return out.contains(group); }))
      return fail(Errc::kBusy,
                  osdLabel(removed) +
                      " keeps old data of damaged placement groups, and may have the last good "
                      "copy: run it until `cairn fsck` lists no damage. If the damage stays, "
                      "rewrite or delete the damaged files, or use --lose-data");
  if (removal.getForce()) return out;
  if (!out.empty() && (own == heard_.end() || !own->second.toldKept))
    return fail(Errc::kBusy,
                osdLabel(removed) +
                    " has not reported since its start or that of the metadata server, and may "
                    "have the last good copy of damaged blocks: run it until `cairn fsck` lists no "
                    "damage. If none is listed, repaired blocks are still being checked: try again "
                    "in a minute. If its disk is gone for good, use --force or, if that is "
                    "refused, --lose-data");
  for (const auto& [poolId, pool] : map.pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      const PlacementGroup& group = pool.pgs[i];
      if (pgState(map, pool, group) != PgState::kUnavailable) continue;
      std::vector<OsdId> members = group.osds;
      members.insert(members.end(), group.complete.begin(), group.complete.end());
      // The operation refuses to remove a member without `force`, and gives a more exact reason.
      if (std::ranges::count(members, removed) != 0) continue;
      if (std::ranges::any_of(members, [this](OsdId id) { return beats(id) == 0; }))
        out.emplace(poolId, PgIndex{i});
    }
  return out;
}

}  // namespace cairn::mds
