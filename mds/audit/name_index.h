// Maps an inode to its path. Part of the state machine: every answer depends only on the database,
// not on what is cached. One thread.
//
// The index is updated only while the audit trail is on. After the trail is turned on, fill()
// brings the index up to date in steps. Until complete() is true, the index may have stale names; a
// query then checks each name against its directory, and skips the stale ones.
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

  // During both calls, `child.nlink` must include the link `name`. So increment `nlink` before
  // add(), and decrement it after remove().
  Result<void> add(const Inode& child, Name name);
  Result<void> remove(const Inode& child, const Name& name);

  void beginFill();
  Result<void> fill(uint32_t limit);
  [[nodiscard]] bool complete() const { return !cursor_; }
  // Requires: not complete().
  [[nodiscard]] const std::string& cursor() const { return *cursor_; }

  // Returns at most eight names, the oldest first.
  Result<std::vector<Name>> namesOf(InodeId ino);
  // If an ancestor is unknown or the path is too long, the result starts at an inode number instead
  // of the root, as in "#123/dir/file". Results are cached, so do not call this while a command of
  // the state machine is partly executed.
  Result<std::string> pathOf(InodeId ino);
  Result<std::string> pathOf(InodeId directory, std::string_view name);

 private:
  void store(InodeId ino, const std::vector<Name>& names);
  Result<void> include(InodeId ino, Name name);
  Result<std::string> walkUp(InodeId directory);

  State& state_;
  std::optional<std::string> cursor_;  // the key at which fill() goes on
  std::unordered_map<InodeId, std::string> directories_;
};

}  // namespace cairn::mds
