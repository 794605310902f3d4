// How long a preferred follower must be fit to lead before this member hands over to it. The wait
// grows with each handover, so that a follower that fails as a leader causes few stalls. One object
// serves all terms of a member. One reactor thread.
#pragma once

#include <algorithm>

#include "common/base/units.h"

namespace cairn::mds {

class HandoverBackoff {
 public:
  [[nodiscard]] Duration wait() const { return wait_; }

  void noteHandover(TimePoint now) {
    wait_ = std::min(4 * wait_, kLongest);
    handedOverAt_ = now;
  }
  // Call when this member takes over.
  void noteTakeover(TimePoint now) {
    if (now >= handedOverAt_ + kLongest) wait_ = kShortest;
  }

 private:
  // Within kShortest, a follower reads the arbiter several times. If these reads fail, the follower
  // reports the problem, and so is not fit to lead.
  static constexpr Duration kShortest = 15s;
  static constexpr Duration kLongest = 1h;

  Duration wait_ = kShortest;
  TimePoint handedOverAt_;
};

}  // namespace cairn::mds
