// Remembers the sums of counted directories until they change (README.md). Pure.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "mds/state/inode.h"

namespace cairn::mds {

struct TreeSums {
  uint64_t files = 0, directories = 0, apparentBytes = 0, storedBytes = 0;
  int64_t changedNs = 0;  // the newest ctime

  // The sums of one name. Each name of a file has an equal share of the file's bytes.
  static TreeSums of(const Inode& inode);
  void add(const TreeSums& other);
  bool operator==(const TreeSums&) const = default;
};

class TotalsMemo {
 public:
  // Each count of a tree (TreeCount) begins a new epoch. When a directory changes, the memo stamps
  // it with the newest epoch. So if a directory's stamp is below a count's epoch, the directory has
  // not changed since that count began.
  using Epoch = uint64_t;

  // A directory and its files, without the contents of its subdirectories.
  struct Level {
    TreeSums sums;
    std::vector<InodeId> subdirectories;
  };
  struct Directory {
    InodeId parent;
    std::optional<Level> level = {};
    std::optional<TreeSums> tree = {};
    Epoch levelChanged = 0, treeChanged = 0;
  };

  // `limit` bounds the number of directories plus the number of links from noteLink().
  explicit TotalsMemo(size_t limit) : limit_(limit) {}

  Epoch beginCount() { return ++epoch_; }
  // Null unless the memo follows the changes of the directory.
  [[nodiscard]] std::shared_ptr<Directory> find(InodeId dir) const;
  // Starts to follow the changes of a directory for which find() is null. That is impossible if the
  // memo is full, or if the directory is removed or in a snapshot. The returned entry is then not
  // part of the memo, and its stamps are above every epoch.
  std::shared_ptr<Directory> follow(const Inode& dir);
  // Notes that `dir` contains a hard link to `file`. Call if the file's Inode::parent is 0. Returns
  // false if the memo has no room for the link.
  bool noteLink(InodeId file, InodeId dir);

  // See StateMachine::observeInodes().
  void changed(const Inode& inode);

  [[nodiscard]] size_t size() const { return directories_.size() + links_.size(); }
  [[nodiscard]] bool full() const { return size() >= limit_; }

 private:
  void forgetLevel(InodeId dir);

  const size_t limit_;
  Epoch epoch_ = 0;
  std::unordered_map<InodeId, std::shared_ptr<Directory>> directories_;
  std::set<std::pair<InodeId, InodeId>> links_;  // (file, directory)
};

}  // namespace cairn::mds
