// Removes expired files in the background (README.md). Runs at the leader, on one reactor thread.
#pragma once

#include <set>

#include "mds/expiry/listing.h"
#include "mds/server/proposer.h"

namespace cairn::mds {

class ExpiryService {
 public:
  // Removes a name. Returns false if the name stays, because a client uses it or has changed it.
  using Remove = std::function<Task<Result<bool>>(const DueName&)>;

  // The references must outlive this object.
  ExpiryService(Env& env, StateMachine& state, Proposer& proposer, Remove remove);

  // Works until `stopped` is set. Takes no step while `paused` returns true.
  Task<void> run(Event& stopped, std::function<bool()> paused);
  // Call when the rule of `dir` was set or unset. A new pass then starts as soon as possible.
  void changed(InodeId dir) { changed_.insert(dir); }

  // One page of the rules, with the figures of their passes.
  Result<OutMessage> list(InodeId after);
  // For `cairn status`; empty unless the last step of a rule has failed.
  [[nodiscard]] std::string problem() const;

 private:
  // The passes of one rule.
  struct Walk {
    std::vector<ExpiryPlace> ahead;  // a stack of the pages to visit; empty between passes
    TimePoint nextPass{}, nextStep{};
    WallNs passedNs = 0;
    uint64_t inUse = 0, inUseAtLastPass = 0, removed = 0, removedBytes = 0;
    std::string problem;
  };

  Task<Result<void>> step(InodeId dir, Walk& walk);
  Task<Result<void>> tick(const ExpiryRule& rule);
  Result<DuePage> readPage(ExpiryPlace& place);
  Task<Result<void>> visit(ExpiryPlace place, Walk& walk);

  Env& env_;
  StateMachine& state_;
  Proposer& proposer_;
  const Remove remove_;
  std::map<InodeId, Walk> walks_;  // by the rule's directory; only run() adds and erases
  std::set<InodeId> changed_;
  Duration rest_{};  // how long run() must pause after the last steps, to let clients work
  uint64_t& removed_;
};

}  // namespace cairn::mds
