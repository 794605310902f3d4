// Maps an inode to its path. Part of the state machine: every answer depends only on the database,
// not on what is cached. One thread.
//
// The index is updated only while the audit trail is on, so it becomes stale while the trail is
// off. After the trail is turned on, fill() brings the index up to date in steps. Until complete()
// is true, a query checks each indexed name against its directory, and skips the stale names.
#pragma once

#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"

namespace cairn::mds {

struct Inode;
struct State;

class NameIndex {
 public:
  struct Name {
    InodeId parent;
    std::string name;
    bool operator==(const Name&) const = default;
  };

  explicit NameIndex(State& state) : state_(state) {}
  Result<void> load();

  // When add() or remove() is called, `child.nlink` must count the link `name`. So increment
  // `nlink` before add(), and decrement it after remove().
  Result<void> add(const Inode& child, Name name);
  Result<void> remove(const Inode& child, const Name& name);

  void beginFill();
  Result<void> fill(uint32_t limit);
  [[nodiscard]] bool complete() const { return !cursor_; }
  // Requires: not complete().
  [[nodiscard]] const std::string& cursor() const { return *cursor_; }

  // Returns the inode's names (hard links), the oldest first. The index keeps at most eight.
  Result<std::vector<Name>> namesOf(InodeId ino);
  // Returns the path of `ino`, or of `name` in `directory`. If an ancestor is unknown or the path
  // is too long, the path starts at an inode number instead of the root, as in "#123/dir/file". Do
  // not call pathOf() while a command of the state machine is partly executed: results are cached,
  // and the cache is not rolled back if the command fails.
  Result<std::string> pathOf(InodeId ino);
  Result<std::string> pathOf(InodeId directory, std::string_view name);

 private:
  void store(InodeId ino, const std::vector<Name>& names);
  Result<void> include(InodeId ino, Name name);
  Result<std::string> walkUp(InodeId directory);

  State& state_;
  std::optional<std::string> cursor_;  // the database key at which fill() continues
  std::unordered_map<InodeId, std::string> directories_;
};

}  // namespace cairn::mds
