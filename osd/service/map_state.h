// This OSD's copy of the cluster map, and the lease that lets it act on the map.
//
// Invariant: no data request is served past the lease's end. This OSD counts the lease from when it
// SENT its request to the MDS. The MDS counts the lease from when the request arrived, which is
// later. So the lease ends here before it ends at the MDS. The MDS therefore makes another OSD
// primary only after this OSD has stopped serving, even if the two clocks show different times.
// This OSD leaves the last 5% of the lease unused, so the invariant holds even if its clock runs 5%
// slow.
//
// One reactor thread. The map is immutable and shared: a Placement keeps alive the map that it
// points into, even after a newer map has arrived.
#pragma once

#include <algorithm>
#include <functional>
#include <memory>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/reactor/clock.h"

namespace cairn::osd {

// The group that a request addresses, according to the sender's map.
struct Target {
  PoolId pool;
  PgIndex pg;
  MapEpoch epoch;  // the group's epoch: the map epoch in which its members last changed
};

enum class Need : uint8_t {
  kMember,   // any OSD of the group, in sync or joining
  kPrimary,  // the group's first in-sync OSD
};

struct Placement {
  std::shared_ptr<const ClusterMap> map;
  const PlacementGroup* group = nullptr;  // inside `map`
};

class MapState {
 public:
  explicit MapState(Clock& clock) : clock_(clock) {}

  // Switches to `map` if it is newer than the current map.
  void adopt(ClusterMap map);
  // Extends the lease. Call when the MDS has confirmed `epoch` in its reply to a request sent at
  // `sentAt`. Does nothing unless our map has that epoch. The argument `adopted` comes from the
  // same reply (MapReply.adopted); the method adopted() explains it.
  void renew(MapEpoch epoch, TimePoint sentAt, Duration lease, MapEpoch adopted);
  // Gives the lease up.
  void surrender() { leaseUntil_ = std::min(leaseUntil_, clock_.now()); }
  void setSelf(OsdId self) { self_ = self; }
  // The listener runs when adopt() switches to a newer map. It also runs when renew() starts a new
  // lease or raises adopted(). It does not run when renew() only extends a running lease.
  void onChange(std::function<void()> listener) { onChange_ = std::move(listener); }

  [[nodiscard]] OsdId self() const { return self_; }
  [[nodiscard]] MapEpoch epoch() const { return map_ ? map_->epoch : MapEpoch{}; }
  [[nodiscard]] const std::shared_ptr<const ClusterMap>& map() const { return map_; }
  [[nodiscard]] bool leased() const { return map_ && clock_.now() < leaseUntil_; }
  [[nodiscard]] Duration leaseLeft() const;
  // How often this OSD has gone from having no lease to having one; the first lease counts too.
  // While this OSD has no lease, another OSD can take over a group as primary without this OSD
  // noticing. A caller can detect such a gap by saving the count. If this OSD later has a lease and
  // the same count, it has missed no change of primary in between.
  [[nodiscard]] uint64_t lapses() const { return lapses_; }
  // According to the MDS, every OSD that may serve requests has a map of this epoch or a newer one.
  [[nodiscard]] MapEpoch adopted() const { return adopted_; }

  // The compression method for new data of the pool; kNone if our map lacks the pool.
  [[nodiscard]] Compression compression(PoolId id) const {
    const Pool* pool = map_ ? map_->pool(id) : nullptr;
    return pool == nullptr ? Compression::kNone : pool->compression;
  }

  // spare() returns how many more in-sync members may fail without data loss, or kWhole if the
  // group has all its copies or shards.
  static constexpr size_t kWhole = SIZE_MAX;
  [[nodiscard]] size_t spare(PoolId pool, PgIndex pg) const;

  // Checks that we may serve the request. If `target.epoch` is newer than epoch(), the caller must
  // refresh the map first.
  // Returns kUnavailable if we have no lease. Returns kStaleEpoch, with a message that names our
  // map's epoch, in these cases:
  //   - Our map lacks the group.
  //   - The group's epoch in our map differs from `target.epoch`.
  //   - Our map does not give us the role `need` in the group.
  [[nodiscard]] Result<Placement> check(const Target& target, Need need) const;
  // kInvalid unless `chunk` lives in the target's group.
  static Result<void> checkChunk(const Placement& at, const Target& target, ChunkId chunk);

 private:
  Clock& clock_;
  OsdId self_;
  std::shared_ptr<const ClusterMap> map_;
  TimePoint leaseUntil_{};
  uint64_t lapses_ = 0;
  MapEpoch adopted_;
  std::function<void()> onChange_;
};

}  // namespace cairn::osd
