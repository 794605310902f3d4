// Chooses another pool for a file's new chunks if the file's pool is full and the file's tiering
// rule allows that (`overflow`). The choice is stored in the logged command that allocates the
// chunks, because the state machine does not know how full the OSDs are. One thread.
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

  // Call when some rule allows overflow. Until then, poolFor() returns an unset PoolId at once.
  void enable() { enabled_ = true; }
  // The pool for the chunks that the mutation allocates. Returns an unset PoolId if the chunks go
  // to their file's own pool.
  PoolId poolFor(schema::Mutation::Reader mutation);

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
