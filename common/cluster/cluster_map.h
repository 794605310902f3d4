// The cluster map in memory. ClusterMap is a plain value that converts from and to
// schema::ClusterMap. Only the MDS creates new epochs of the map. Other daemons and clients only
// replace their map with a newer one.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/base/uuid.h"
#include "common/cluster/client_keys.h"
#include "common/cluster/compression.h"
#include "common/cluster/device_class.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/types.capnp.h"
// clang-format on

namespace cairn {

// "osd", "host" or "rack".
std::string domainKindName(schema::FailureDomain kind);

struct OsdEntry {
  OsdId id;
  Uuid uuid;
  std::string addr, host, rack;
  schema::DeviceClass deviceClass = schema::DeviceClass::SSD;
  uint32_t weight = 0;  // 65536 = 1 TiB
  bool up = false, in = false;
  // Both values come from the OSD's latest report. A change of these values creates no new epoch.
  uint64_t bytesUsed = 0, bytesTotal = 0;
  // The part of bytesTotal that new data cannot use. The value comes from the OSD's latest report.
  // The MDS keeps this value only in memory.
  uint64_t bytesReserved = 0;
  uint32_t pid = 0;
  uint64_t incarnation = 0;
  // True if the OSD was marked out automatically, after being down for a long time. Such an OSD is
  // marked in automatically when it is up again.
  bool autoOut = false;
  // True if an administrator set `weight`. Otherwise the weight is derived from the OSD's size.
  bool fixedWeight = false;
  // If not 0, the OSD is in maintenance until this Unix time (mds/ops/osd_maintenance.cc).
  int64_t maintenanceEndsNs = 0;

  [[nodiscard]] bool inMaintenance() const { return maintenanceEndsNs != 0; }
  // The name of this OSD's failure domain of that kind. OSDs without a rack share the rack "".
  [[nodiscard]] std::string domain(schema::FailureDomain kind) const;
};

struct PlacementGroup {
  MapEpoch epoch;              // the epoch in which `osds` or `joining` last changed
  std::vector<OsdId> osds;     // in sync: each holds every acknowledged write; first = primary
  std::vector<OsdId> joining;  // up, and being brought up to date; disjoint from `osds`
  // OSDs that went down and left `osds`, but have missed no acknowledged write. Ever since they
  // left, the group has had fewer than Pool::minSize members in sync, so it could not acknowledge
  // writes.
  std::vector<OsdId> complete;
  // In an erasure-coded pool, maps each member to the shard that it holds. If the MDS knows that an
  // OSD outside the group holds a shard, that OSD is listed too, so that it can reuse its data when
  // it returns. Empty in a replicated pool, where every member counts as holding shard 0.
  std::map<OsdId, uint8_t> shards = {};
  // The epoch in which the group's data was declared lost, and in which the group started again
  // with no data; 0 if that never happened. Data written in earlier epochs does not belong to the
  // group.
  MapEpoch emptied = {};

  [[nodiscard]] uint8_t shardOf(OsdId id) const;
  // How many different shards are in sync; in a replicated pool, how many copies.
  [[nodiscard]] size_t inSync() const;
  // Like inSync(), but also counts the OSDs in `complete`.
  [[nodiscard]] size_t upToDate() const;

  bool operator==(const PlacementGroup&) const = default;
};

struct Pool {
  PoolId id;
  std::string name;
  uint16_t replicas = 0, ecData = 0, ecParity = 0;
  schema::DeviceClass deviceClass = schema::DeviceClass::SSD;
  bool anyClass = true;
  schema::FailureDomain failureDomain = schema::FailureDomain::OSD;
  uint16_t perDomain = 1;  // the most members that a group may have in one failure domain
  // The host or rack whose members are preferred as primaries. Empty if there is no preference.
  std::string primaryDomain = {};
  // If not 0, the pool is *hybrid*: this many copies are on SSDs, and the others on hard disks.
  uint16_t ssdCopies = 0;
  uint32_t stripeUnit = 0;
  uint16_t minSize = 1;  // a group with fewer in-sync members accepts no mutations
  Compression compression = Compression::kNone;  // of new data
  std::vector<PlacementGroup> pgs;

  // True if the OSD's class suits this pool. A bucket is slow and each request costs money, so
  // `anyClass` excludes the class `cloud`.
  [[nodiscard]] bool acceptsClassOf(const OsdEntry& osd) const {
    return anyClass ? osd.deviceClass != schema::DeviceClass::CLOUD
                    : osd.deviceClass == deviceClass;
  }
  // The number of copies (or shards) that each placement group should have.
  [[nodiscard]] size_t width() const {
    return replicas != 0 ? replicas : size_t{ecData} + ecParity;
  }
  [[nodiscard]] bool erasureCoded() const { return replicas == 0; }
  // The number of in-sync members that a read needs.
  [[nodiscard]] size_t needed() const { return erasureCoded() ? ecData : 1; }
  // The number of members that a group can lose without losing data.
  [[nodiscard]] size_t spare() const { return width() - needed(); }
  // The word for a group's members, in messages.
  [[nodiscard]] const char* membersName() const { return erasureCoded() ? "shards" : "copies"; }
  // The default minSize:
  //  - Replicated: half of the copies, rounded up.
  //  - Two or more parity shards: ecData + 1, so that acknowledged data survives one more loss.
  //  - One parity shard: ecData. With ecData + 1, a single failed OSD would stop a group's writes.
  [[nodiscard]] uint16_t usualMinSize() const;
  // "3x" or "4+2".
  [[nodiscard]] std::string redundancy() const;
  // The placement group of a chunk: mix64(chunk) modulo the number of groups. The result never
  // changes during the pool's life.
  [[nodiscard]] PgIndex pgOf(ChunkId chunk) const;
};

// OSDs refuse a client session if its id is less than `below` and is not in `alive`. For example,
// `below` = 5 and `alive` = {2} refuses the sessions 1, 3 and 4. Session ids grow and are never
// reused, so these two fields can cover all ended sessions without listing each one.
struct Fence {
  SessionId below;
  std::set<SessionId> alive;  // only ids that are less than `below`
  bool operator==(const Fence&) const = default;
};

struct ClusterMap {
  MapEpoch epoch;
  Uuid cluster;
  std::map<OsdId, OsdEntry> osds;
  std::map<PoolId, Pool> pools;
  Fence fence;
  bool rebalancePaused = false;  // if true, data moves only to restore missing copies or shards
  PoolId poolsEnd;               // greater than every pool id ever used
  ClientKeys keys = {};

  // True if OSDs refuse the data requests of this session. Always false for session 0, which
  // daemons and tools use.
  [[nodiscard]] bool fenced(SessionId session) const;

  [[nodiscard]] const OsdEntry* osd(OsdId id) const;
  [[nodiscard]] const Pool* pool(PoolId id) const;
  [[nodiscard]] const Pool* poolByName(std::string_view name) const;
  // Errors: kNotFound if the pool or the group does not exist.
  [[nodiscard]] Result<const PlacementGroup*> group(PoolId pool, PgIndex pg) const;

  static ClusterMap read(schema::ClusterMap::Reader reader);
  void write(schema::ClusterMap::Builder builder) const;
};

}  // namespace cairn
