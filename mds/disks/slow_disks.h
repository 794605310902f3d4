// Finds slow disks. A disk is slow if its service time meets both conditions for 5 minutes:
//   - It is at least 5 times the median of the disk's class.
//   - It is at least 100 ms for a hard disk, or 20 ms for an SSD. Because of this fixed minimum, a
//     disk gets no warning just for being a slower model, or for having another load.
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
