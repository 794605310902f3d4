// Finds the disks that are far slower than the others of their class for minutes. A disk counts
// only if it is also slow for any disk of its class, so unequal models and loads give no warning.
// One thread.
#pragma once

#include <map>
#include <vector>

#include "common/base/ids.h"
#include "common/reactor/clock.h"
#include "common/schema/types.capnp.h"

namespace cairn::mds {

class SlowDisks {
 public:
  struct Sample {
    OsdId osd;
    schema::DeviceClass deviceClass = {};
    uint64_t serviceUs = 0;  // as in DiskReport
  };
  struct Finding {
    TimePoint since;
    uint64_t usualUs = 0;  // the median of the class
  };

  // Call regularly, with the OSDs that are up.
  void judge(const std::vector<Sample>& samples, TimePoint now);
  // Null unless the disk has been slow for long enough.
  [[nodiscard]] const Finding* find(OsdId osd) const;

 private:
  std::map<OsdId, Finding> suspects_;
  TimePoint judgedAt_{};
};

}  // namespace cairn::mds
