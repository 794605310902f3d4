// Chooses another pool for a file's new chunks when the file's own pool is full. This happens only
// if the file's tiering rule has the option `overflow`. The state machine cannot choose the pool,
// because it does not know how full the OSDs are. So the pool is chosen beforehand, and is stored
// in the logged command that allocates the chunks. One thread.
#pragma once

#include <set>

#include "mds/server/osd_monitor.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Overflow {
 public:
  // The references must outlive this object.
  Overflow(Reactor& reactor, StateMachine& state, const OsdMonitor& osds)
      : reactor_(reactor), state_(state), osds_(osds) {}

  // Call when some rule allows overflow. Until enable() is called, poolFor() returns an unset
  // PoolId without any checks.
  void enable() { enabled_ = true; }
  // The pool for the chunks that the mutation allocates. Returns an unset PoolId if the chunks go
  // to their file's own pool.
  PoolId poolFor(schema::Mutation::Reader mutation);
  // The pools that can get new chunks of the inode: its own, then those that it may overflow into.
  std::vector<PoolId> poolsOf(const Inode& inode);

 private:
  void findFullPools();

  Reactor& reactor_;
  StateMachine& state_;
  const OsdMonitor& osds_;
  bool enabled_ = false;
  std::set<PoolId> full_;  // pools that are full or accept no writes
  TimePoint validUntil_{};
};

}  // namespace cairn::mds
