// Logs why clients were refused, but only so often: strangers must not be able to fill the disk
// with the log. One reactor thread.
#pragma once

#include <string>

#include "common/base/env.h"
#include "common/logging/log.h"
#include "common/reactor/reactor.h"

namespace cairn::nbd {

// How many connections may wait for their peers to prove who they are.
inline constexpr size_t kMaxStrangers = 128;

class RefusalLog {
 public:
  explicit RefusalLog(Env& env) : env_(env) {}

  void add(const std::string& peer, const std::string& client, const std::string& reason) {
    if (const TimePoint now = env_.reactor.now(); now >= minuteEnds_) {
      minuteEnds_ = now + 60s;
      count_ = 0;
    }
    if (++count_ <= kPerMinute)
      env_.log.warning("a client was refused",
                       {{"peer", peer}, {"client", client}, {"reason", reason}});
    if (count_ == kPerMinute) env_.log.warning("further refusals of this minute are not logged");
  }

 private:
  static constexpr size_t kPerMinute = 30;
  Env& env_;
  TimePoint minuteEnds_;
  size_t count_ = 0;  // in the minute that ends at `minuteEnds_`
};

}  // namespace cairn::nbd
