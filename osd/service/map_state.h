// This OSD's copy of the cluster map, and the lease that lets it act on the map.
//
// Invariant: no data request is served past the lease's end. This OSD counts the lease from when it
// SENT its request to the MDS. The MDS counts it from when the request arrived, which is later. So
// the MDS promotes another OSD only after this OSD has stopped serving, even if the two clocks show
// different times. This OSD leaves the last 5% of the lease unused, so the invariant holds even if
// its clock runs 5% slow.
//
// One reactor thread. The map is immutable and shared: a coroutine that keeps a Placement keeps the
// map that it came from.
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
  // `sentAt`. Does nothing unless our map has that epoch. `adopted` comes from the same reply
  // (MapReply.adopted); see adopted().
  void renew(MapEpoch epoch, TimePoint sentAt, Duration lease, MapEpoch adopted);
  // Gives the lease up.
  void surrender() { leaseUntil_ = std::min(leaseUntil_, clock_.now()); }
  void setSelf(OsdId self) { self_ = self; }
  // The listener runs after each adopt() or renew() that changed something, unless the only change
  // was to extend a running lease.
  void onChange(std::function<void()> listener) { onChange_ = std::move(listener); }

  [[nodiscard]] OsdId self() const { return self_; }
  [[nodiscard]] MapEpoch epoch() const { return map_ ? map_->epoch : MapEpoch{}; }
  [[nodiscard]] const std::shared_ptr<const ClusterMap>& map() const { return map_; }
  [[nodiscard]] bool leased() const { return map_ && clock_.now() < leaseUntil_; }
  [[nodiscard]] Duration leaseLeft() const;
  // How often this OSD has gone from having no lease to having one; the first lease counts too.
  // While this OSD has no lease, another OSD can become primary of one of its groups unnoticed. If
  // the count is unchanged and this OSD has a lease, it has missed no change of primary.
  [[nodiscard]] uint64_t lapses() const { return lapses_; }
  // According to the MDS, every OSD that may serve requests has a map of this epoch or a newer one.
  [[nodiscard]] MapEpoch adopted() const { return adopted_; }

  // spare() returns how many more in-sync members may fail without data loss, or kWhole if the
  // group has all its copies or shards.
  static constexpr size_t kWhole = SIZE_MAX;
  [[nodiscard]] size_t spare(PoolId pool, PgIndex pg) const;

  // Checks that we may serve the request. If `target.epoch` is newer than epoch(), the caller must
  // refresh the map first.
  // Errors: kUnavailable without a lease. kStaleEpoch if our map lacks the group, has another epoch
  // for it than `target.epoch`, or does not give us the role `need`. The message of kStaleEpoch
  // names our map's epoch.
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
