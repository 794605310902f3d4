// Notices mirrors that fail, lag or have no runner (README.md). It reads their ledgers, so it
// covers both the sources and the targets in this cluster. One reactor thread.
#pragma once

#include "mds/server/load_paths.h"
#include "mds/server/lock_table.h"
#include "mds/server/sessions.h"
#include "mds/server/status.h"

namespace cairn::mds {

class MirrorWatch {
 public:
  // The references must outlive this object.
  MirrorWatch(Env& env, StateMachine& state, const Sessions& sessions, const LockTable& locks)
      : env_(env), state_(state), sessions_(sessions), locks_(locks) {}

  // Call once a second. Reads the next page of ledgers.
  void look();
  // One alert for each of the first few mirrors with a problem, and one for all others.
  void judge(Health& out) const;

 private:
  struct Troubled {
    std::string problem;  // continues "the mirror of DIR "
    std::string path;     // only of mirrors with an alert of their own
    uint64_t pass = 0;    // the last pass over all ledgers that has found the problem
  };
  void examine(const Dentry& ledger);
  // Empty if the mirror works, or if the ledger belongs to no mirror.
  Result<std::string> problemOf(InodeId ledger);
  [[nodiscard]] bool mayHaveRunner(InodeId ledger) const;
  void findPaths();

  Env& env_;
  StateMachine& state_;
  const Sessions& sessions_;
  const LockTable& locks_;
  std::map<InodeId, Troubled> troubled_;  // by directory
  LoadPaths paths_;
  TimePoint pathsDue_;
  uint64_t pass_ = 0, cookie_ = 0;
  const TimePoint startedAt_ = env_.reactor.now();
};

}  // namespace cairn::mds
