// Registers an OSD, marks it up and replies with its id. A new store gets a new id; a known store
// keeps its id. If nothing but bytesUsed changes, the epoch stays.
//
// A store is *set back* if it was replaced by an older copy, or if its disk has lost synced writes.
// As a primary, its OSD would serve old data and undo the other members' last writes. So the OSD
// leaves `osds` and `complete`, and has to catch up. It stays only in groups that cannot be read
// without it. There are two signs:
//   - The store does not know the OSD's last run. The cluster map names that run, so this sign also
//     works after a metadata restore.
//   - The store has less progress than is recorded for it (osd_progress.cc). This finds a copy that
//     was taken during the last run.
//
// Errors: kInvalid (no uuid, no address, texts of unreasonable length, unknown class).
#include "mds/ops/groups.h"
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/osds.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {
namespace {

OsdEntry* findStore(ClusterMap& map, const Uuid& uuid) {
  for (auto& [id, osd] : map.osds)
    if (osd.uuid == uuid) return &osd;
  return nullptr;
}

void leaveGroups(ClusterState& cluster, OsdId id, uint16_t rules) {
  ++cluster.map.epoch.value;
  for (auto& [poolId, pool] : cluster.map.pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      // The new epoch voids a report in flight that the joiner is in sync.
      if (std::ranges::count(pool.pgs[i].joining, id) != 0) pool.pgs[i].epoch = cluster.map.epoch;
      PlacementGroup next = pool.pgs[i];
      if (std::erase(next.osds, id) + std::erase(next.complete, id) == 0) continue;
      if (next.upToDate() < pool.needed()) continue;
      // If the OSD was the last member, the OSDs in `complete` take over.
      if (next.osds.empty()) std::swap(next.osds, next.complete);
      settle(cluster, pool, PgIndex{i}, next, rules);
      next.epoch = cluster.map.epoch;
      pool.pgs[i] = std::move(next);
    }
}

}  // namespace

bool isSetBack(const OsdEntry& osd, uint64_t recorded, schema::OsdRegister::Reader registration) {
  // A repeated request may arrive after the run has made further progress.
  if (osd.incarnation == registration.getIncarnation()) return false;
  if (registration.getProgress() != 0 && registration.getProgress() < recorded) return true;
  for (uint64_t run : registration.getRuns())
    if (run == osd.incarnation) return false;
  return registration.getRuns().size() != 0;
}

Result<void> osdRegister(OpContext& ctx, schema::OsdRegister::Reader args) {
  const Uuid uuid{args.getUuid().getHi(), args.getUuid().getLo()};
  const auto addr = textOf(args.getAddr()), host = textOf(args.getHost()),
             rack = textOf(args.getRack());
  if (!uuid) return fail(Errc::kInvalid, "an OSD needs the uuid of its store");
  if (addr.empty() || addr.size() + host.size() + rack.size() > kMaxTextBytes)
    return fail(Errc::kInvalid, "the OSD's address, host or rack is empty or too long");
  if (!isKnownClass(args.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");

  ClusterState& cluster = ctx.changeCluster();
  OsdEntry* osd = findStore(cluster.map, uuid);
  if (osd == nullptr) {
    OsdId id(ctx.counters().nextOsd++);
    osd = &cluster.map.osds[id];
    osd->id = id;
    osd->uuid = uuid;
    osd->in = true;
  } else {
    auto recorded = ctx.state().progressOf(osd->id);
    TRY(recorded);
    if (isSetBack(*osd, *recorded, args)) leaveGroups(cluster, osd->id, ctx.command().getRules());
  }
  if (osd->incarnation != args.getIncarnation() && args.getProgress() != 0)
    ctx.state().putProgress(osd->id, args.getProgress());
  OsdEntry before = *osd;
  osd->addr = addr;
  osd->host = host;
  osd->rack = rack;
  osd->deviceClass = args.getDeviceClass();
  osd->bytesTotal = args.getBytesTotal();
  if (!osd->fixedWeight) osd->weight = weightOf(osd->bytesTotal);
  osd->bytesUsed = before.bytesUsed = args.getBytesUsed();
  osd->pid = args.getPid();
  osd->incarnation = args.getIncarnation();
  comeUp(*osd);
  if (encodeOsd(*osd) != encodeOsd(before)) newEpoch(ctx, cluster);
  ctx.reply().setId(osd->id.value);
  return {};
}

}  // namespace cairn::mds::ops
