// Registers an OSD, marks it up and replies with its id. A new store gets a new id; a known store
// keeps its id. If nothing but bytesUsed changes, the epoch stays.
//
// A store is *set back* if it was replaced by an older copy. It may lack acknowledged writes. As a
// primary, its OSD would serve old data and undo the other members' last writes. So the OSD leaves
// `osds` and `complete`, and has to catch up. It stays only in groups that cannot be read without
// it.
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

void leaveGroups(ClusterState& cluster, OsdId id) {
  ++cluster.map.epoch.value;
  for (auto& [poolId, pool] : cluster.map.pools)
    for (uint32_t i = 0; i < pool.pgs.size(); ++i) {
      PlacementGroup next = pool.pgs[i];
      if (std::erase(next.osds, id) + std::erase(next.complete, id) == 0) continue;
      if (next.upToDate() < pool.needed()) continue;
      // If the OSD was the last member, the OSDs in `complete` take over.
      if (next.osds.empty()) std::swap(next.osds, next.complete);
      settle(cluster, pool, PgIndex{i}, next);
      next.epoch = cluster.map.epoch;
      pool.pgs[i] = std::move(next);
    }
}

}  // namespace

OsdId setBackOsd(const ClusterMap& map, schema::OsdRegister::Reader registration) {
  const Uuid uuid{registration.getUuid().getHi(), registration.getUuid().getLo()};
  for (const auto& [id, osd] : map.osds) {
    if (osd.uuid != uuid) continue;
    for (uint64_t run : registration.getRuns())
      if (run == osd.incarnation) return {};
    if (registration.getRuns().size() != 0) return id;
  }
  return {};
}

Result<void> osdRegister(OpContext& ctx, schema::OsdRegister::Reader args) {
  const Uuid uuid{args.getUuid().getHi(), args.getUuid().getLo()};
  const auto addr = textOf(args.getAddr()), host = textOf(args.getHost()),
             rack = textOf(args.getRack());
  if (!uuid) return fail(Errc::kInvalid, "an OSD needs the uuid of its store");
  if (addr.empty() || addr.size() + host.size() + rack.size() > kMaxTextBytes)
    return fail(Errc::kInvalid, "the OSD's address, host or rack is empty or too long");
  if (args.getDeviceClass() > schema::DeviceClass::HDD)
    return fail(Errc::kInvalid, "unknown device class");

  ClusterState& cluster = ctx.changeCluster();
  if (const OsdId id = setBackOsd(cluster.map, args)) leaveGroups(cluster, id);
  OsdEntry* osd = findStore(cluster.map, uuid);
  if (osd == nullptr) {
    OsdId id(ctx.counters().nextOsd++);
    osd = &cluster.map.osds[id];
    osd->id = id;
    osd->uuid = uuid;
    osd->in = true;
  }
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
  if (encodeOsd(*osd) != encodeOsd(before)) newEpoch(cluster, ctx.counters());
  ctx.reply().setId(osd->id.value);
  return {};
}

}  // namespace cairn::mds::ops
