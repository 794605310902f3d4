// Chooses another pool for new chunks while their own is full, under rules that allow it. The
// choice goes into the command, because the fill of OSDs is not part of the state machine. One
// thread.
#pragma once

#include <set>

#include "mds/server/osd_monitor.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Overflow {
 public:
  // All outlive it.
  Overflow(Reactor& reactor, StateMachine& state, const OsdMonitor& osds)
      : reactor_(reactor), state_(state), osds_(osds) {}

  // A rule allows overflow. Before the first call poolFor() costs nothing.
  void enable() { enabled_ = true; }
  // None: the chunks that the mutation makes go to the pool of their file.
  PoolId poolFor(schema::Mutation::Reader mutation);

 private:
  void findFullPools();

  Reactor& reactor_;
  StateMachine& state_;
  const OsdMonitor& osds_;
  bool enabled_ = false;
  std::set<PoolId> full_;  // or without OSDs that take writes
  TimePoint validUntil_{};
};

}  // namespace cairn::mds
