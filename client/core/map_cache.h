// Holds this client's copy of the cluster map, and sends the keepalives of the client's session. A
// stale map does no harm: every data request carries the placement group's epoch, and an OSD with a
// newer epoch refuses the request. One reactor thread; `session` and `stop` outlive this object.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "client/core/load_source.h"
#include "client/core/session.h"
#include "common/cluster/activity.h"
#include "common/cluster/cluster_map.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class MapCache {
 public:
  // `onChanged` is called after each change of the map.
  MapCache(Env& env, Session& session, Event& stop, TaskScope& scope,
           std::function<void(const ClusterMap&)> onChanged);
  MapCache(const MapCache&) = delete;
  MapCache& operator=(const MapCache&) = delete;

  // Never null; empty, with epoch 0, before the first fetch. The map is immutable, so a copy of the
  // pointer stays valid across waits.
  [[nodiscard]] const std::shared_ptr<const ClusterMap>& map() const { return map_; }
  // Takes over the map and the lease period of the mount's predecessor (succession.h). The
  // predecessor may be an older release that did not know all fields of the map. So inherit() also
  // fetches the whole map again in the background.
  void inherit(ClusterMap map, Duration lease);
  // Asks the MDS once for a newer map. Concurrent calls share one request.
  Task<Result<void>> refresh();
  // Starts refresh() in the background.
  void poke();
  // Call when the MDS has announced a map with this epoch. Fetches that map in the background if it
  // is newer than map().
  void announced(MapEpoch epoch);
  // Fires when the map has changed, and when the client stops.
  [[nodiscard]] Pulse& news() { return news_; }
  // The lease period; zero until the MDS has reported it. Each reply of the MDS renews this
  // client's leases for one period, counted from when the request was sent.
  [[nodiscard]] Duration lease() const { return lease_; }
  // With more leases than this, the client must return its unused ones.
  [[nodiscard]] size_t keptLeases() const { return keptLeases_; }
  // Whether the pool is low on space, according to the *latest reply*: the MDS's last reply to a
  // keepalive or to refresh().
  [[nodiscard]] bool nearlyFull(PoolId pool) const { return nearlyFull_.contains(pool); }
  // Whether the space of deleted files is still being freed, according to the latest reply.
  [[nodiscard]] bool freeing() const { return freeing_; }
  // An estimate of the current time on the MDS's wall clock. The estimate lags by the time that the
  // latest reply spent in transit. Returns 0 if the MDS does not send its time.
  [[nodiscard]] int64_t mdsTimeNs() const {
    return clockNs_ == 0 ? 0 : clockNs_ + (reactor_.now() - clockAt_) / 1ns;
  }
  // Called before each keepalive. Returns the OSDs that this client cannot reach, with the reasons.
  std::function<std::map<OsdId, std::string>()> unreached;
  // Called before each keepalive. Returns the statistics of this mount, which the keepalive
  // carries. Must be set before keepAlive() is called.
  std::function<Activity()> activity;
  // Called with the limits in each reply to a keepalive or to refresh(). May be empty.
  std::function<void(const ClusterLimits&)> onLimits;
  // Returns the source of load reports, or null. Must be set before keepAlive() is called.
  std::function<LoadSource*()> load;
  // Sends keepalives until `stop` is set.
  Task<void> keepAlive();

 private:
  Task<void> fetchQuietly();
  Result<void> take(const InMessage& reply, bool keepalive);
  Reactor& reactor_;
  Session& session_;
  Event& stop_;
  TaskScope& scope_;
  const std::function<void(const ClusterMap&)> onChanged_;
  std::shared_ptr<const ClusterMap> map_;
  AsyncMutex fetching_;
  uint64_t fetches_ = 0;  // completed fetches
  bool poked_ = false;
  bool inherited_ = false;  // map_ has come from inherit()
  Duration lease_{};
  size_t keptLeases_ = 0;
  std::set<PoolId> nearlyFull_;
  bool freeing_ = false;
  int64_t clockNs_ = 0;
  TimePoint clockAt_{};
  Pulse news_;
};

}  // namespace cairn::client
