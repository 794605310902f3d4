// Knows the open handles through which programs have lost file locks. With Options::strictLocks,
// the mount refuses all changes while there is one: the lock may have guarded other files, which
// its next holder is now writing (common/schema/LOCKS.md). One reactor thread.
#pragma once

#include <deque>
#include <memory>

#include "client/core/filesystem.h"

namespace cairn::client {

class LostLocks {
 public:
  // A handle counts for as long as it keeps its entry.
  using Entry = std::shared_ptr<const LostLock>;

  LostLocks(Env& env, bool strict) : env_(env), strict_(strict) {}

  // Returns null unless the mount is strict.
  [[nodiscard]] Entry add(LostLock lock);
  // The oldest reason for which the mount refuses changes; null if there is none.
  [[nodiscard]] Entry oldest() const;
  // Errors: refusal().
  [[nodiscard]] Result<void> allowChange() const;
  static Error refusal();

 private:
  Env& env_;
  const bool strict_;
  mutable std::deque<std::weak_ptr<const LostLock>> entries_;  // oldest() drops the expired ones
};

}  // namespace cairn::client
