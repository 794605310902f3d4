// Marks the files that clients open or keep open, so that they do not expire (README.md). A *mark*
// is a stored time of use. It lags behind the file's last use by at most ExpiryRule::slack().
// Runs at the leader, on one reactor thread.
#pragma once

#include <set>

#include "mds/expiry/rules.h"
#include "mds/server/proposer.h"
#include "mds/server/sessions.h"

namespace cairn::mds {

class OpenFileMarker {
 public:
  // The references must outlive this object.
  OpenFileMarker(Env& env, StateMachine& state, Proposer& proposer, const Sessions& sessions)
      : env_(env), state_(state), proposer_(proposer), sessions_(sessions) {}

  // Works until `stopped` is set.
  Task<void> run(Event& stopped);
  // Call before the first open, and whenever a rule was set or unset.
  void readRules();
  // Call when a session opens or closes the file.
  void used(InodeId ino) {
    if (shortestSlack_) pending_.insert(ino);
  }
  // True if the file was used, and its mark may not have been proposed yet.
  [[nodiscard]] bool isPending(InodeId ino) const { return pending_.contains(ino); }
  // Proposes the marks of the pending files.
  Task<void> flush();

 private:
  using RulesByDirectory = std::map<InodeId, ExpiryRule>;
  Result<bool> needsMark(InodeId ino, RulesByDirectory& known);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const Sessions& sessions_;
  // The shortest slack among the rules that treat an open as a use. Empty if no rule does.
  std::optional<Duration> shortestSlack_;
  std::set<InodeId> pending_;
};

}  // namespace cairn::mds
