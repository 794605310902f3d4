// Removes chunks that are stored on OSDs but are not referenced by any metadata record. An
// administrator submits the *suspects*: chunks that seem unreferenced (`cairn fsck --repair`). The
// MDS verifies the suspects itself. It scans the chunks of all files, the chunks of all snapshots,
// and the garbage queue (the chunks that await deletion). The scan proceeds in pages, and the MDS
// serves other requests between pages. If the scan finds no reference to a chunk, the chunk cannot
// gain a reference later; mds/ops/chunks_leaked.cc explains why. One reactor thread.
#pragma once

#include <vector>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/server/caller.h"
#include "mds/server/proposer.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

struct Suspect {
  ChunkId chunk;
  PoolId pool;
};

struct Leaked {
  std::vector<Suspect> chunks;  // ascending
  // The scan checked only ids below this limit. The limit is fixed when the scan starts. It is the
  // lowest id of any lent chunk (the target of an unfinished move between pools). If no chunk is
  // lent, the limit is the next id to be allocated.
  ChunkId below;
};

// Returns the unreferenced `suspects`, except for these:
//   - Ids at or above `Leaked::below`.
//   - Skipped ids (`State::foreignChunks`). At each start, the MDS moves its id counter forward,
//     and so skips some ids. If the metadata was restored from an old copy, a chunk with a skipped
//     id may hold data that was written after the copy was made.
//   - Chunks of pools that do not exist.
// Yields after every `page` records. `state` and `caller` must outlive the task.
// Errors: kUnavailable if the connection of `caller` has closed.
Task<Result<Leaked>> findLeaked(Reactor& reactor, StateMachine& state,
                                std::vector<Suspect> suspects, const Caller& caller,
                                size_t page = 1024);

class Leaks {
 public:
  // `env`, `state` and `proposer` must outlive this object.
  Leaks(Env& env, StateMachine& state, Proposer& proposer)
      : env_(env), state_(state), proposer_(proposer), turn_(env.reactor, 1) {}

  // Adds the unreferenced `suspects` to the garbage queue, and returns their ids. Durable when it
  // completes. Calls are serialized, so no chunk is queued twice.
  Task<Result<std::vector<ChunkId>>> remove(std::vector<Suspect> suspects, const Caller& caller);

 private:
  Task<Result<std::vector<ChunkId>>> removeAlone(std::vector<Suspect> suspects,
                                                 const Caller& caller);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Semaphore turn_;
};

}  // namespace cairn::mds
