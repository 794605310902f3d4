// Compares two states of a directory tree by asking the MDS. The comparison reads no file data, and
// lists only the directories on the path to a change. Inode numbers are never reused, so they
// identify a file across renames.
#pragma once

#include <set>

#include "common/base/data_version.h"
#include "common/base/protection.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

struct TreeChange {
  enum class Kind { kRemoved, kAdded, kRenamed, kModified };
  Kind kind;
  uint32_t mode;
  // Relative to the tree. For kRemoved, the path in the first state; otherwise in the second.
  std::string path;
  std::string from = {};                 // kRenamed: the path in the first state
  std::vector<std::string> fields = {};  // kModified: the parts that differ, as cairn(1) names them
};

// `before` is a directory in a snapshot. `after` is the same directory in another snapshot, or the
// live directory. If `only` is not empty, only the entry with that name is compared. The result is
// sorted by path. Errors: kStale if a snapshot is removed during the call.
Task<Result<std::vector<TreeChange>>> compareTrees(MdsConnection& mds, InodeId before,
                                                   InodeId after, std::string only);

// One name of an inode, in one of the two states.
struct DiffEntry {
  using Place = std::pair<InodeId, std::string>;  // the parent's inode in the live tree; the name

  DiffEntry(Place at, std::string shown, schema::Attr::Reader attr);

  Place place;  // unset for the top of the tree
  std::string path;
  InodeId ino;
  PoolId pool;
  uint32_t mode, nlink;
  std::pair<uint32_t, uint32_t> owner;
  int64_t atimeNs, mtimeNs, ctimeNs;
  uint64_t size;  // of a directory: its number of entries
  uint64_t rdev, dataVersion;
  Protection protection;
  InodeId view;  // the nearest view above the entry, as a live inode; unset: none
  bool hasXattrs, isView, isRealmTop, writeOnce;
  bool replaced = false;  // see pairEntries()
};

// A name of one inode in both states. An added name has no `before`. A removed name has no `after`.
struct EntryPair {
  std::optional<DiffEntry> before, after;
  // True if the two states differ in the entry's place, its data, or an attribute other than atime,
  // ctime, nlink and protection.
  bool differs = true;

  [[nodiscard]] bool touched() const {
    return differs || before->ctimeNs != after->ctimeNs ||
           before->dataVersion != after->dataVersion;
  }
  // True if the flags of chattr(1) differ. Those of a write-once inode do not count: the MDS seals
  // files by itself, and no transfer can change their flags. Requires: the pair has both states.
  [[nodiscard]] bool flagsDiffer() const {
    return before->protection.flags != after->protection.flags && !after->writeOnce;
  }
};

// Like compareTrees(), but for copying: it compares the files in which a view is stored, and treats
// an unset `before` as an empty tree. The result has each name for which touched() is true, and the
// directories above that name. It also has all names (hard links) of each added file. The result
// may have further names, and is not sorted.
// The state directories of the views in `renewed` are *replaced*: they and their entries appear as
// removed and as added. The inode number of such a removed entry is only a label.
Task<Result<std::vector<EntryPair>>> pairEntries(MdsConnection& mds, InodeId before, InodeId after,
                                                 std::set<InodeId> renewed = {});

}  // namespace cairn::tools
