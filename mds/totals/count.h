// Sums up one directory tree in small steps. The tree may change between two steps. Reads only the
// directories that the memo lacks, and adds them to the memo. `state` and `memo` must outlive this
// object.
#pragma once

#include "mds/state/state_machine.h"
#include "mds/totals/memo.h"

namespace cairn::mds {

class TreeCount {
 public:
  TreeCount(StateMachine& state, TotalsMemo& memo, InodeId top)
      : state_(state), memo_(memo), top_(top), epoch_(memo.beginCount()) {}

  [[nodiscard]] InodeId top() const { return top_; }
  // Handles about `entries` directory entries. Returns the sums if the count is finished; do not
  // call advance() again after that. Errors: kIo or kCorrupt from the database.
  Result<std::optional<TreeSums>> advance(size_t entries);

 private:
  // A directory on the path to the place that the count has reached.
  struct Visit {
    InodeId dir;
    std::shared_ptr<TotalsMemo::Directory> remembered;
    TotalsMemo::Level level = {};
    std::optional<uint64_t> cookie = {};  // where the listing continues; empty if `level` is whole
    size_t entered = 0;                   // the number of subdirectories entered so far
    TreeSums below = {};                  // of the finished subdirectories
    // False if the sums must not enter the memo: a part of the tree has changed during the count,
    // or the memo cannot follow the changes of that part.
    bool lasting = true;
  };
  Result<void> enter(InodeId dir);
  Result<size_t> list(Visit& visit, size_t entries);
  void leave();
  void deliver(const TreeSums& sums, bool lasting);

  StateMachine& state_;
  TotalsMemo& memo_;
  const InodeId top_;
  const TotalsMemo::Epoch epoch_;
  std::vector<Visit> path_;
  std::optional<TreeSums> result_;
};

}  // namespace cairn::mds
