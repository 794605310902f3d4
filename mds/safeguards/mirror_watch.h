// Notices mirrors that fail, lag or have no runner (README.md). It reads their ledgers, so it
// covers both the sources and the targets in this cluster. One reactor thread.
//   - A *ledger* is a file in /.transfers. Its xattrs hold a mirror's settings and progress.
//   - The *runner* is the process `cairn mirror run`.
//   - A *round* is one update of a mirror's target from its source.
//   - A *relay* is a target that passes the rounds on to further targets.
#pragma once

#include "common/mirror/records.h"
#include "mds/server/load_paths.h"
#include "mds/server/lock_table.h"
#include "mds/server/status.h"

namespace cairn::mds {

class MirrorWatch {
 public:
  // The references must outlive this object.
  MirrorWatch(Env& env, StateMachine& state, const LockTable& locks)
      : env_(env), state_(state), locks_(locks) {}

  // Call once a second. Reads the next page of ledgers.
  void look();
  // One alert for each of the first few mirrors with a problem, and one for all others.
  void judge(Health& out) const;

 private:
  struct Watched {
    InodeId dir;
    // The name of a target of `dir`. Empty for the default target. Also empty if this entry watches
    // the rounds that `dir` itself receives.
    std::string target;

    [[nodiscard]] std::string subject() const;
    auto operator<=>(const Watched&) const = default;
  };
  struct Troubled {
    std::string problem;  // the alert's text after "the mirror of DIR "
    std::string path;     // only of mirrors with an alert of their own
    uint64_t pass = 0;    // the last pass over all ledgers that has found the problem
  };
  struct FirstCopy {
    TimePoint endedAt;
    Duration took;
  };
  // Facts that a ledger does not store. This leader derives them from the ledger's changes.
  struct Observed {
    WallNs syncedNs = 0, errorNs = 0;       // as last read
    WallNs beganNs = 0;                     // the first copy has begun at this time or later
    std::optional<TimePoint> baseFoundAt;   // while the first round sends changes, and no full copy
    std::optional<FirstCopy> firstCopy;     // until the mirror has caught up
    std::optional<TimePoint> firstFailure;  // since the last successful round
    TimePoint lastFailure;
    bool undecided = false;  // an alert of the previous leader must stay open
    uint64_t pass = 0;
  };
  struct Duty {
    // For a named target: kSource if the directory sends to it, even as a relay; otherwise kNone.
    mirror::Role role = mirror::Role::kNone;
    std::optional<mirror::Progress> received = {};  // set for a relay
  };
  void examine(const Dentry& ledger);
  Result<Duty> dutyOf(const Watched& watched);
  // Empty if the mirror works or has time left to recover, or if the ledger belongs to no mirror.
  Result<std::string> problemOf(const Watched& watched, InodeId ledger);
  void observe(Observed& seen, const mirror::Progress& progress) const;
  [[nodiscard]] bool hasRunner(InodeId ledger) const;
  void findPaths();

  Env& env_;
  StateMachine& state_;
  const LockTable& locks_;
  std::map<Watched, Troubled> troubled_;
  std::map<Watched, Observed> observed_;
  LoadPaths paths_;
  TimePoint pathsDue_;
  uint64_t pass_ = 0, cookie_ = 0;
  const TimePoint startedAt_ = env_.reactor.now();
  const WallNs startedNs_ = env_.reactor.wallNow();
};

}  // namespace cairn::mds
