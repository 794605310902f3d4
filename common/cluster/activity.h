// The statistics that a daemon or a mount sends with every heartbeat: the version of the sender's
// program, and totals since the sender started. Rates are computed from the difference between the
// totals of two heartbeats.
#pragma once

#include <cstdint>
#include <string>

#include "common/reactor/clock.h"
#include "common/schema/mds.capnp.h"

namespace cairn {

struct Activity {
  std::string version;   // empty: not reported
  uint64_t clockMs = 0;  // the sender's monotonic clock
  uint64_t ops = 0, opsUs = 0;
  uint64_t readBytes = 0, writtenBytes = 0;

  // This program's version and clock, with all counters zero.
  static Activity mine(TimePoint now);
  static Activity read(schema::Activity::Reader r);
  void write(schema::Activity::Builder b) const;
};

}  // namespace cairn
