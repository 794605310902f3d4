// The records of the cluster map: OSDs, pools, placement groups and the fence.
#include "mds/state/record_version.h"
#include "mds/state/records.h"

namespace cairn::mds {
namespace {

// Record versions that have more fields.
constexpr uint8_t kEmptiedGroup = 2, kOsdInMaintenance = 2, kPoolWithPlacement = 2, kHybridPool = 3;

}  // namespace

std::string encodePoolUse(const PoolUse& use) {
  return Encoder()
      .u8(kRecordVersion)
      .varint(use.chunks)
      .varint(use.inodes)
      .varint(use.garbage)
      .take();
}

Result<PoolUse> decodePoolUse(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  PoolUse use;
  use.chunks = in.varint();
  use.inodes = in.varint();
  use.garbage = in.varint();
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return use;
}

std::string encodeMapHeader(const MapHeader& h) {
  return Encoder()
      .u8(kRecordVersion)
      .varint(h.epoch.value)
      .fixed64(h.cluster.hi)
      .fixed64(h.cluster.lo)
      .take();
}

Result<MapHeader> decodeMapHeader(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  MapHeader h;
  h.epoch = MapEpoch(in.varint());
  h.cluster.hi = in.fixed64();
  h.cluster.lo = in.fixed64();
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return h;
}

std::string encodeFence(const FenceRecord& r) {
  Encoder out;
  out.u8(kRecordVersion).varint(r.epoch.value).varint(r.fence.below.value);
  out.varint(r.fence.alive.size());
  for (auto id : r.fence.alive) out.varint(id.value);
  return out.take();
}

Result<FenceRecord> decodeFence(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  FenceRecord r;
  r.epoch = MapEpoch(in.varint());
  r.fence.below = SessionId(in.varint());
  uint64_t n = in.varint();
  for (; n > 0 && !in.failed(); --n) r.fence.alive.emplace_hint(r.fence.alive.end(), in.varint());
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return r;
}

std::string encodeAway(const std::vector<OsdId>& away) {
  return encodeIds(away);
}

Result<std::vector<OsdId>> decodeAway(std::string_view key, std::string_view value) {
  return decodeIds<OsdId>(key, value);
}

std::string encodeTargets(const Members& targets) {
  Encoder out;
  out.u8(kRecordVersion).varint(targets.size());
  for (const auto& members : targets) {
    out.varint(members.size());
    for (OsdId id : members) out.varint(id.value);
  }
  return out.take();
}

Result<Members> decodeTargets(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  Members targets;
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
    auto& members = targets.emplace_back();
    for (uint64_t m = in.varint(); m > 0 && !in.failed(); --m) members.emplace_back(in.varint32());
  }
  if (version != kRecordVersion || !in.done()) return fail(damaged(key, version));
  return targets;
}

std::string encodeOsd(const OsdEntry& o) {
  Encoder out;
  out.u8(o.inMaintenance() ? kOsdInMaintenance : kRecordVersion);
  out.fixed64(o.uuid.hi).fixed64(o.uuid.lo);
  out.bytes(o.addr).bytes(o.host).bytes(o.rack);
  out.u8(static_cast<uint8_t>(o.deviceClass)).varint(o.weight);
  out.u8(static_cast<uint8_t>((o.up ? 1 : 0) | (o.in ? 2 : 0) | (o.autoOut ? 4 : 0) |
                              (o.fixedWeight ? 8 : 0)));
  out.varint(o.bytesUsed).varint(o.bytesTotal).varint(o.pid).varint(o.incarnation);
  if (o.inMaintenance()) out.varint(static_cast<uint64_t>(o.maintenanceEndsNs));
  return out.take();
}

Result<OsdEntry> decodeOsd(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  OsdEntry o;
  o.id = OsdId(keys::be32(key, 2));
  o.uuid.hi = in.fixed64();
  o.uuid.lo = in.fixed64();
  o.addr = in.bytes();
  o.host = in.bytes();
  o.rack = in.bytes();
  o.deviceClass = static_cast<schema::DeviceClass>(in.u8());
  o.weight = in.varint32();
  uint8_t state = in.u8();
  o.up = (state & 1) != 0;
  o.in = (state & 2) != 0;
  o.autoOut = (state & 4) != 0;
  o.fixedWeight = (state & 8) != 0;
  o.bytesUsed = in.varint();
  o.bytesTotal = in.varint();
  o.pid = in.varint32();
  o.incarnation = in.varint();
  if (version == kOsdInMaintenance) o.maintenanceEndsNs = static_cast<int64_t>(in.varint());
  if (version < kRecordVersion || version > kOsdInMaintenance || !in.done())
    return fail(damaged(key, version, kOsdInMaintenance));
  return o;
}

std::string encodePool(const PoolRecord& r) {
  const Pool& p = r.pool;
  Encoder out;
  uint8_t version = kRecordVersion;
  if (p.perDomain != 1 || !p.primaryDomain.empty()) version = kPoolWithPlacement;
  if (p.ssdCopies != 0) version = kHybridPool;
  out.u8(version);
  out.bytes(p.name).varint(p.replicas).varint(p.ecData).varint(p.ecParity);
  out.u8(static_cast<uint8_t>(p.deviceClass)).u8(static_cast<uint8_t>(p.failureDomain));
  out.u8(static_cast<uint8_t>((p.anyClass ? 1 : 0) | (r.autoDomain ? 2 : 0) |
                              static_cast<uint8_t>(p.compression) << 2));
  out.varint(p.stripeUnit).varint(p.minSize).varint(r.pgCount);
  if (version >= kPoolWithPlacement) out.varint(p.perDomain).bytes(p.primaryDomain);
  if (version >= kHybridPool) out.varint(p.ssdCopies);
  return out.take();
}

Result<PoolRecord> decodePool(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  PoolRecord r;
  Pool& p = r.pool;
  p.id = PoolId(keys::be32(key, 2));
  p.name = in.bytes();
  p.replicas = static_cast<uint16_t>(in.varint32());
  p.ecData = static_cast<uint16_t>(in.varint32());
  p.ecParity = static_cast<uint16_t>(in.varint32());
  p.deviceClass = static_cast<schema::DeviceClass>(in.u8());
  p.failureDomain = static_cast<schema::FailureDomain>(in.u8());
  uint8_t flags = in.u8();
  p.anyClass = (flags & 1) != 0;
  r.autoDomain = (flags & 2) != 0;
  p.compression = compressionOf(flags >> 2).value_or(Compression::kNone);
  p.stripeUnit = in.varint32();
  p.minSize = static_cast<uint16_t>(in.varint32());
  r.pgCount = in.varint32();
  if (version >= kPoolWithPlacement) {
    p.perDomain = static_cast<uint16_t>(in.varint32());
    p.primaryDomain = in.bytes();
  }
  if (version >= kHybridPool) p.ssdCopies = static_cast<uint16_t>(in.varint32());
  if (version < kRecordVersion || version > kHybridPool || p.perDomain == 0 || !in.done())
    return fail(damaged(key, version, kHybridPool));
  return r;
}

std::string encodeGroup(const PlacementGroup& g) {
  Encoder out;
  // An emptied group has its own version, so that older programs do not treat it as a normal one.
  out.u8(g.emptied ? kEmptiedGroup : kRecordVersion).varint(g.epoch.value);
  for (const auto* list : {&g.osds, &g.joining, &g.complete}) {
    out.varint(list->size());
    for (auto id : *list) out.varint(id.value);
  }
  out.varint(g.shards.size());
  for (auto [id, shard] : g.shards) out.varint(id.value).u8(shard);
  if (g.emptied) out.varint(g.emptied.value);
  return out.take();
}

Result<PlacementGroup> decodeGroup(std::string_view key, std::string_view value) {
  uint8_t version;
  Decoder in = open(value, version);
  PlacementGroup g;
  g.epoch = MapEpoch(in.varint());
  for (auto* list : {&g.osds, &g.joining, &g.complete}) {
    uint64_t n = in.varint();
    for (; n > 0 && !in.failed(); --n) list->emplace_back(in.varint32());
  }
  for (uint64_t n = in.varint(); n > 0 && !in.failed(); --n) {
    const OsdId id(in.varint32());
    g.shards[id] = in.u8();
  }
  if (version == kEmptiedGroup) g.emptied = MapEpoch(in.varint());
  if (version < kRecordVersion || version > kEmptiedGroup || !in.done())
    return fail(damaged(key, version, kEmptiedGroup));
  return g;
}

}  // namespace cairn::mds
