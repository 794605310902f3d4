// Adds OSDs to an embedded cluster, for `cairn up` and `cairn osd add`. The *plan* is the list of
// the cluster's daemons and their ports, held in an `Embedded` object (embedded.h).
#pragma once

#include "common/base/units.h"
#include "tools/cairn/embedded.h"

namespace cairn::tools {

inline constexpr uint64_t kMinOsdBytes = 512 * kMiB;
// Refuses a size below kMinOsdBytes. The message names `flag`.
Result<void> checkOsdSize(uint64_t bytes, const std::string& flag);

// The device class of the OSD at `position`. The list repeats; an empty list means ssd.
std::string classAt(const std::vector<std::string>& classes, size_t position);
// A port that is free, and not in the plan yet.
Result<uint16_t> newPort(const Embedded& e);
// Extends the plan to `wanted` OSDs. Does not save the plan or start any OSD.
Result<void> addOsds(Embedded& e, unsigned wanted, const std::vector<std::string>& classes);
// Adds `count` OSDs to a running cluster. An OSD that fails to start is dropped from the plan.
// `bytes` is EmbeddedOsd::bytes.
Result<void> addRunning(Embedded& e, unsigned count, const std::vector<std::string>& classes,
                        const EmbeddedBucket& bucket = {}, uint64_t bytes = 0);
// For an OSD that has failed to start: drops it from the plan if it has no files and the MDS does
// not know it. An interrupted addRunning() leaves such an OSD.
Result<void> dropIfNeverJoined(Embedded& e, unsigned number);

}  // namespace cairn::tools
