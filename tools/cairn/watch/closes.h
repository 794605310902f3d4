// Asks the MDS which pending files are closed. One reactor thread.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/watch/position.h"

namespace cairn::tools::watch {

// Sets the state of each file that none of its sessions has open. `round` counts the calls: most
// rounds skip the files that have been open for long. The arguments must outlive the task.
Task<Result<void>> findCloses(Reactor& reactor, MdsConnection& mds, PendingFiles& files,
                              uint64_t round);

}  // namespace cairn::tools::watch
