// Cleans up orphans. Releases stale holders in the state machine. An orphan with no holder is
// purged completely. If it has holders, only its condemned chunks (those cut off by truncation) are
// purged. Purging is done in steps. One reactor thread.
//
// It compares the state machine's orphans with the open table instead of tracking single releases,
// so the next pass finds any release that was missed or lost in a crash.
#pragma once

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/server/proposer.h"
#include "mds/server/sessions.h"

namespace cairn::mds {

class OrphanKeeper {
 public:
  // `env`, `state`, `proposer` and `sessions` must outlive this object.
  OrphanKeeper(Env& env, StateMachine& state, Proposer& proposer, const Sessions& sessions);

  // Call when an inode may have become an orphan, or an orphan may have lost a holder.
  void kick() { work_.set(); }
  // True if the keeper may be about to free something.
  [[nodiscard]] bool busy() const { return passing_ || work_.isSet(); }
  // Runs until stop().
  Task<void> run();
  void stop();

 private:
  Task<void> pass();
  Task<Result<void>> release(InodeId ino, SessionId session);
  Task<Result<void>> purge(InodeId ino);

  StateMachine& state_;
  Proposer& proposer_;
  const Sessions& sessions_;
  Event work_, stopped_;
  bool passing_ = false;
};

}  // namespace cairn::mds
