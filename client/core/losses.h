// Two kinds of loss after which a mount refuses all changes:
//   - Batched changes, until the mount is reloaded. After a lost link(a, b), for example, unlink(a)
//     would destroy the file (common/schema/BATCHES.md).
//   - With Options::strictLocks, a file lock, until its handle is closed. The lock may have guarded
//     other files, which its next holder is now writing (common/schema/LOCKS.md).
// One reactor thread.
#pragma once

#include <deque>
#include <memory>

#include "client/core/filesystem.h"

namespace cairn::client {

class Losses {
 public:
  // A handle counts for as long as it keeps its entry.
  using LockEntry = std::shared_ptr<const LostLock>;

  Losses(Env& env, bool strictLocks) : env_(env), strictLocks_(strictLocks) {}

  void addChanges(uint64_t count);
  // Returns null without `strictLocks`.
  [[nodiscard]] LockEntry addLock(LostLock lock);

  [[nodiscard]] Loss current() const;
  [[nodiscard]] Result<void> allowChange() const { return current().allowChange(); }
  // Errors: kIo if batched changes were lost. A sync must report that, but no lost lock.
  [[nodiscard]] Result<void> changesIntact() const { return Loss{changes_}.allowChange(); }

 private:
  Env& env_;
  const bool strictLocks_;
  uint64_t changes_ = 0;
  mutable std::deque<std::weak_ptr<const LostLock>> locks_;  // current() drops the expired ones
};

}  // namespace cairn::client
