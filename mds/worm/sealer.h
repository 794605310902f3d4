// Seals the files of write-once directories when they have stopped changing (README.md). Runs at
// the leader, on one reactor thread.
#pragma once

#include "mds/server/leases.h"
#include "mds/server/proposer.h"
#include "mds/worm/records.h"

namespace cairn::mds {

class Sealer {
 public:
  // The references must outlive this object. The sealer skips a file if a lease holder has been
  // silent for longer than `patience`. Otherwise it recalls the leases, and waits at most
  // `patience` for them. Requires: the MDS does not expire a session that has been silent for only
  // 2 * `patience`.
  Sealer(Env& env, StateMachine& state, Proposer& proposer, Leases& leases, Duration patience);

  // Works until `stopped` is set. Seals nothing while `paused` returns true.
  Task<void> run(Event& stopped, std::function<bool()> paused);

  // One page of the write-once directories.
  Result<OutMessage> list(InodeId after);
  // For `cairn status`; empty unless sealing fails or lags.
  [[nodiscard]] std::string problem() const;

 private:
  // These two return true if due entries may be left.
  Task<Result<bool>> visitQueues(const Event& stopped, bool paused);
  Task<Result<bool>> visitQueue(InodeId top, bool paused);
  Task<Result<void>> sealRipe(const std::vector<WormEntry>& entries, WormRule rule);
  Result<bool> isRipe(const WormEntry& entry, const WormRule& rule);
  Task<Result<void>> seal(WormEntry entry, WormRule rule, Caller& waiter);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  Leases& leases_;
  const Duration patience_;
  WallNs resumedNs_ = 0;               // the start of this leader, or the end of its last pause
  std::optional<TimePoint> caughtUp_;  // the last time at which no entry was due
  std::string failure_;                // of the last round
  uint64_t& sealed_;
};

}  // namespace cairn::mds
