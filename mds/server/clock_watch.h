// Notices machines whose time of day differs from the leader's. Leases and fencing do not depend on
// that time, but the times of files, expiry and retention do. One reactor thread.
//
// A sample is the time in a message minus the leader's time at its arrival. So a delayed message
// looks like a clock that is behind. A machine therefore counts as *skewed* only if several samples
// over half a minute were all off in the same direction.
#pragma once

#include <map>
#include <string>

#include "mds/server/status.h"

namespace cairn::mds {

class ClockWatch {
 public:
  // Each side has its own alert, so that an administrator can ignore the alert about the clients.
  enum class Side : uint8_t { kServers, kClients };

  // `reactor` must outlive this object. `host` is the leader's.
  ClockWatch(Reactor& reactor, std::string host)
      : reactor_(reactor), host_(std::move(host)), started_(reactor.now()) {}

  // Call when a message with its sender's time arrives. Ignores 0, which older releases send.
  void heard(Side side, const std::string& host, WallNs sentNs);
  // Like heard(), for a sample that the caller has taken.
  void measured(Side side, const std::string& host, Duration offset);
  // Forgets the machines that have stopped reporting. Call once a second.
  void look();

  [[nodiscard]] size_t skewed(Side side) const;
  void judge(Health& out) const;

 private:
  // Consecutive samples of one machine that were off in the same direction.
  struct Run {
    TimePoint first, last;
    uint64_t samples = 0;
    Duration offset{};  // of the last sample; positive if the machine is ahead
    [[nodiscard]] bool confirmed() const;
  };
  [[nodiscard]] std::string describe(Side side) const;

  Reactor& reactor_;
  const std::string host_;
  const TimePoint started_;
  std::map<std::pair<Side, std::string>, Run> runs_;
};

}  // namespace cairn::mds
