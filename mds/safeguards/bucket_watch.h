// Raises an alert if OSDs cannot save recovery points in their buckets, or cannot remove objects
// from them. Such an OSD keeps serving, so no user notices. One reactor thread.
#pragma once

#include "mds/server/status.h"

namespace cairn::mds {

class BucketWatch {
 public:
  // `state` must outlive this object.
  explicit BucketWatch(StateMachine& state) : state_(state) {}

  void heartbeat(schema::Heartbeat::Reader beat);
  // All OSDs share one alert.
  void judge(Health& out) const;

 private:
  StateMachine& state_;
  std::map<OsdId, std::string> reports_;  // Heartbeat.upkeep of each OSD that has been heard
};

}  // namespace cairn::mds
