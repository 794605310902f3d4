// Recognizes the directories that the gateway's background work must not change. One reactor
// thread.
#pragma once

#include "tools/gateway/s3/store.h"

namespace cairn::s3 {

// True if `dir` or a directory above it is the target of a mirror. The mirror copies rules and
// queues to its target, but any change there makes all later rounds fail.
Task<Outcome<bool>> inMirrorTarget(Store& store, InodeId dir);

}  // namespace cairn::s3
