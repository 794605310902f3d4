// The settings mds.audit*, described in cairn.conf(5).
#pragma once

#include <functional>
#include <string>

#include "common/base/units.h"

namespace cairn::mds {

struct AuditOptions {
  bool on = false;
  uint64_t spaceBytes = 10 * kGiB;
  Duration keep = 400 * 24h;
  bool refuseWhenFull = false;
  uint64_t reserveBytes = 0;  // mds.reserve; the trail leaves twice this amount free on its disk
  Duration sealInterval = 1min;
  // The wall clock is trusted once the MDS has run this long without seeing it jump.
  Duration clockTrustedAfter = 24h;
  std::string forward = {};  // where records are forwarded (audit::Destination); empty: nowhere
  // A *seal* is a signature over the trail's records so far. This function supplies the random
  // numbers for a new signing key. A random key is needed for the first seal. It is also needed if
  // the key file is missing or does not match the last seal. If the function is empty, the
  // predictable Env::random is used.
  std::function<uint64_t()> secretRandom = {};
};

}  // namespace cairn::mds
