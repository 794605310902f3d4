// Extends the time limit of requests to OSDs of the class cloud.
#pragma once

#include "common/base/units.h"
#include "common/cluster/device_class.h"

namespace cairn {

// The time to add to a request's limit. All requests to a cloud OSD share the link to its bucket,
// and 64 MiB take 54 s at 10 Mbit/s. The longer limit does not delay the detection of a dead OSD.
// Such an OSD sends nothing at all, and that silence is noticed much earlier.
constexpr Duration patienceFor(schema::DeviceClass deviceClass) {
  return deviceClass == schema::DeviceClass::CLOUD ? 60s : 0s;
}

}  // namespace cairn
