// Notices OSDs whose scrubs are far behind their own intervals (README.md). One reactor thread.
#pragma once

#include "mds/server/status.h"

namespace cairn::mds {

class ScrubWatch {
 public:
  // The references must outlive this object.
  ScrubWatch(Env& env, StateMachine& state) : env_(env), state_(state) {}

  void heartbeat(schema::Heartbeat::Reader beat);
  // All OSDs share one alert.
  void judge(Health& out) const;

 private:
  struct Late {
    TimePoint alertAt;
    Duration limit{};  // the age of the OSD's oldest scrub is above this
    // The highest `oldestNs` and the lowest `groupsLeft` reported since the OSD became late.
    WallNs oldestNs = 0;
    uint64_t groupsLeft = UINT64_MAX;
  };

  Env& env_;
  StateMachine& state_;
  std::map<OsdId, Late> late_;
};

}  // namespace cairn::mds
