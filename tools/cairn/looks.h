// Turns the counters of a daemon or a mount into the rates that `cairn top` shows. Any thread.
#pragma once

#include <algorithm>
#include <utility>

#include "common/cluster/activity.h"

namespace cairn::tools {

struct Load {
  bool known = false;
  double ops = 0, latencyMs = 0, readBytes = 0, writtenBytes = 0;  // per second; latency per op
};

// The last two distinct samples of one daemon or mount.
class Looks {
 public:
  // `waited`: the time since the previous call.
  void note(const Activity& a, Duration waited) {
    if (a.clockMs == now_.clockMs) {
      silent_ += waited;
      return;
    }
    silent_ = {};
    before_ = std::exchange(now_, a);
  }
  [[nodiscard]] Load load() const {
    // The counters reset when the daemon restarts, and the clock resets when the machine restarts.
    if (before_.clockMs == 0 || before_.clockMs >= now_.clockMs || before_.ops > now_.ops ||
        before_.opsUs > now_.opsUs || before_.readBytes > now_.readBytes ||
        before_.writtenBytes > now_.writtenBytes)
      return {};
    // The MDS repeats the last report of a sender that has stopped. A running mount reports at
    // least every 5 s.
    const std::chrono::milliseconds apart(now_.clockMs - before_.clockMs);
    if (silent_ > std::min<Duration>(2 * apart, 5s)) return {};
    const double seconds = static_cast<double>(now_.clockMs - before_.clockMs) / 1000;
    auto rate = [seconds](uint64_t before, uint64_t now) {
      return static_cast<double>(now - before) / seconds;
    };
    const uint64_t ops = now_.ops - before_.ops;
    return {true, rate(before_.ops, now_.ops),
            ops == 0
                ? 0
                : static_cast<double>(now_.opsUs - before_.opsUs) / 1000 / static_cast<double>(ops),
            rate(before_.readBytes, now_.readBytes), rate(before_.writtenBytes, now_.writtenBytes)};
  }

 private:
  Activity before_, now_;
  Duration silent_{};  // for how long now_ has been repeated
};

}  // namespace cairn::tools
