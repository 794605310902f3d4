// Decides for the leader which requests a read-only directory forbids (README.md). One reactor
// thread; nothing here waits.
#pragma once

#include <map>
#include <set>

#include "mds/state/state_machine.h"

namespace cairn::mds {

class ReadOnlyGuard {
 public:
  explicit ReadOnlyGuard(StateMachine& state) : state_(state) {}

  // Reads the stored list. Call at the start, and after each command that sets or unsets an entry.
  Result<void> load();
  // Between these two calls, `dir` counts as read-only although it is not stored yet.
  void beginSet(InodeId dir) { pending_.insert(dir); }
  void endSet(InodeId dir) { pending_.erase(pending_.find(dir)); }

  // True if the inode is a read-only directory, or lies below one.
  bool covers(InodeId ino) { return static_cast<bool>(topOf(ino)); }
  // Fails with kReadOnly if covers() is true.
  Result<void> check(InodeId ino);
  // Fails with kReadOnly if the mutation is forbidden. `victim` is the inode that would lose its
  // name, or 0.
  Result<void> check(schema::Mutation::Reader m, InodeId victim);

  // The reply to MdsRequest.readOnlyDirs.
  Result<OutMessage> page(InodeId after);
  // The reply to Mutation.readonlyUnset.
  Result<OutMessage> stillCovering(InodeId dir);

 private:
  [[nodiscard]] bool isTop(InodeId dir) const {
    return sinceNs_.contains(dir) || pending_.contains(dir);
  }
  // Returns the nearest read-only directory at or above the inode, or 0.
  InodeId topOf(InodeId ino);
  InodeId topOfLinked(const Inode& file);
  Result<OutMessage> listOf(const std::vector<InodeId>& dirs);

  StateMachine& state_;
  // May still hold removed directories. That is harmless, because inode numbers are not reused.
  std::map<InodeId, int64_t> sinceNs_;
  std::multiset<InodeId> pending_;
};

}  // namespace cairn::mds
