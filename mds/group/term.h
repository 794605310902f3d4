// A *term* is one member's leadership, for one epoch. The struct Term holds the state that the
// Leader shares with its FollowerLinks. One reactor thread.
#pragma once

#include <array>

#include "common/reactor/pulse.h"
#include "mds/group/replica.h"

namespace cairn::mds {

// The version of each FileArea. Each Leader::shareFiles() call starts a new version of its area.
using FileVersions = std::array<uint64_t, kFileAreas>;

struct Term {
  Env& env;
  const MemberOptions& options;
  Replica& replica;
  GroupRecord record = replica.record();  // the newest version that the arbiter has confirmed
  FileVersions filesWanted = {1, 1};
  TimePoint silentUntil = {};              // no orders are sent until then
  std::function<void()> onConfirmed = {};  // called for each reply of a follower

  Pulse newEntries{env.reactor}, newFiles{env.reactor};  // wake the links
  // Fires when a follower has stored something, or when a follower is no longer needed for a
  // commit.
  Pulse progress{env.reactor};
  Pulse review{env.reactor};  // the record may need a change
  Event ended{env.reactor};

  // After this call the leader answers nothing and commits nothing.
  void end(const std::string& reason);
};

}  // namespace cairn::mds
