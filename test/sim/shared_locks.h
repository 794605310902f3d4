// Applications (agents) on all mounts lock the same file, with range locks and flock. Some requests
// wait, and some are interrupted. A global table records each agent's locks. The table adds a lock
// when the grant arrives, and drops the lock when the agent asks to release it. Three rules are
// checked:
//   - No two agents hold conflicting locks.
//   - After a failed request, the agent still holds the locks that the request does not touch.
//   - Every wait ends.
#pragma once

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "common/reactor/clock.h"
#include "common/reactor/task.h"

namespace cairn::sim::test {

class SharedLocks {
 public:
  static constexpr size_t kAgents = 6;
  explicit SharedLocks(uint64_t seed) : random_(seed) {}

  // Creates the file. Call once.
  Task<void> prepare(client::Filesystem& fs);
  // Runs `steps` operations of one agent. Agents on the same mount are separate lock owners.
  Task<void> run(size_t agent, Env& env, client::Filesystem& fs, uint64_t steps);
  // Call when the mount of a running agent is killed. The agent's locks then count as released, and
  // the outcome of its run() is ignored.
  void killed(size_t agent);
  [[nodiscard]] bool running(size_t agent) const { return runs_[agent]; }

  [[nodiscard]] const std::string& failure() const { return failure_; }
  [[nodiscard]] bool done() const { return running_ == 0; }
  // Counts of outcomes. `waited` counts the grants that followed a wait.
  struct Seen {
    size_t granted = 0, waited = 0, refused = 0, deadlocks = 0, interrupted = 0;
  };
  [[nodiscard]] const Seen& seen() const { return seen_; }

 private:
  static constexpr size_t kBytes = 8;
  struct Agent {
    size_t number;
    Env* env;
    client::Filesystem* fs;
    TaskScope* later;
    std::shared_ptr<client::Handle> handle;
    uint64_t life;  // differs from lives_[number] once the agent is killed
  };
  // An agent's locks: one element for each lockable byte of the file, then one for its flock.
  using Bytes = std::array<LockType, kBytes + 1>;
  Task<bool> step(Agent& a);
  Task<void> interruptLater(Env& env, std::shared_ptr<client::LockWait> wait, Duration after);
  // Records the locks that the agent holds from this point on.
  bool note(const Agent& a, const Bytes& has, const char* when);
  [[nodiscard]] bool dead(const Agent& a) const { return lives_[a.number] != a.life; }
  bool fail(const Agent& a, const std::string& what);

  SeededRandom random_;
  std::string failure_;
  InodeId file_;
  std::array<Bytes, kAgents> has_{};
  std::array<uint64_t, kAgents> lives_{};
  std::array<bool, kAgents> runs_{};
  size_t running_ = 0;
  Seen seen_;
};

}  // namespace cairn::sim::test
