// Cleans up orphans: inodes that are unlinked, or have *condemned* chunks (cut off by truncation,
// but not freed yet). An orphan's *holders* are the sessions that may have it open. The keeper
// removes stale holders from the state machine. An unlinked orphan with no holder is purged
// completely. Other orphans lose only their condemned chunks. Purging is done in steps. One reactor
// thread.
//
// The keeper compares the state machine's orphans with the open table instead of tracking single
// releases. So the next pass finds any release that was missed or lost in a crash.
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
