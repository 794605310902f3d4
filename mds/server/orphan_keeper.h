// Frees (*purges*) orphans, in steps. An *orphan* is an inode of one or both of these kinds:
//  - It is unlinked. It is purged once it has no *holders*. A holder is a session that may have the
//    inode open.
//  - It has *condemned* chunks, which a truncation has cut off but not freed. These chunks are
//    purged even while the inode is linked or has holders.
// One reactor thread.
//
// The keeper does not track individual closes. Instead, it makes passes over all orphans. For each
// recorded holder (Orphan::holders), a pass checks whether that session still has the orphan open
// (Sessions). If not, the pass removes the holder. So even if a close was missed or was lost in a
// crash, the next pass finds that the orphan is closed.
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

  Reactor& reactor_;
  StateMachine& state_;
  Proposer& proposer_;
  const Sessions& sessions_;
  Event work_, stopped_;
  bool passing_ = false;
};

}  // namespace cairn::mds
