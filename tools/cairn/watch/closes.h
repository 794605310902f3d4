// Asks the MDS which pending files are closed. One reactor thread.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/watch/position.h"

namespace cairn::tools::watch {

// Sets `state` of each file that is no longer open in any of its `sessions`. `round` counts the
// calls. Most rounds skip the files that have been open for a long time. The arguments must outlive
// the task.
Task<Result<void>> findCloses(Reactor& reactor, MdsConnection& mds, PendingFiles& files,
                              uint64_t round);

}  // namespace cairn::tools::watch
