// Seals the files of write-once directories when they have stopped changing (README.md). Runs at
// the leader, on one reactor thread.
#pragma once

#include "mds/server/leases.h"
#include "mds/server/proposer.h"
#include "mds/worm/records.h"

namespace cairn::mds {

class Sealer {
 public:
  // The references must outlive this object. Recalls wait as `caller`. A file is left alone while a
  // client that has a lease on it has been silent for `silence`.
  Sealer(Env& env, StateMachine& state, Proposer& proposer, Leases& leases, Caller& caller,
         Duration silence);

  // Works until `stopped` is set. Seals nothing while `paused` returns true.
  Task<void> run(Event& stopped, std::function<bool()> paused);

  // One page of the write-once directories.
  Result<OutMessage> list(InodeId after);
  // For `cairn status`; empty unless sealing fails or lags.
  [[nodiscard]] std::string problem() const;

 private:
  // These two return true if due entries may be left.
  Task<Result<bool>> visitQueues(bool paused);
  Task<Result<bool>> visitQueue(InodeId top, bool paused);
  Result<bool> isRipe(const WormEntry& entry);
  Task<Result<void>> seal(WormEntry entry);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  Caller& caller_;
  const Duration silence_;
  WallNs resumedNs_ = 0;               // the start of this leader, or the end of its last pause
  std::optional<TimePoint> caughtUp_;  // the last time at which no entry was due
  std::string failure_;                // of the last round
  uint64_t& sealed_;
};

}  // namespace cairn::mds
