// The leader's part in placing new chunks. The state machine does not know how full the OSDs are,
// so the leader adds two choices to each command that allocates chunks for a file:
//   - another pool, if the file's own pool is full and its tiering rule has the option `overflow`;
//   - the OSDs to avoid within the pool (mds/cluster/scarcity.h).
// One thread.
#pragma once

#include <map>

#include "mds/server/osd_monitor.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

class Steering {
 public:
  // The references must outlive this object.
  Steering(Reactor& reactor, StateMachine& state, const OsdMonitor& osds)
      : reactor_(reactor), state_(state), osds_(osds) {}

  // Call when some rule allows overflow. Until then, steer() reads no rules.
  void enableOverflow() { overflows_ = true; }
  // Adds the choices to a command, which must already have its mutation. Uses up to kWords words.
  // If the directory of a new file may not exist yet, pass its nearest stored ancestor as `above`.
  void steer(schema::Command::Builder command, InodeId above);
  static constexpr size_t kWords = kMaxScarceOsds + 1;
  // The pools that can get new chunks of the inode: its own, then those that it may overflow into.
  std::vector<PoolId> poolsOf(const Inode& inode);

 private:
  void findFullPools();
  // Returns an unset PoolId if the chunks go to the inode's own pool.
  PoolId overflowPool(const Inode& inode);

  Reactor& reactor_;
  StateMachine& state_;
  const OsdMonitor& osds_;
  bool overflows_ = false;
  // The pools that are full or accept no writes, and the bytes that each can still take.
  std::map<PoolId, uint64_t> full_;
  TimePoint validUntil_{};
};

}  // namespace cairn::mds
