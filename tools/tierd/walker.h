// Walks the directory trees that have a rule or a pin, and passes each file and its effective
// policy to a callback. One reactor thread; one walk at a time.
//
// A later walk skips the files of a directory, unless the directory has changed, it has come under
// another rule or pin, or one of its files is due to move.
#pragma once

#include <unordered_map>
#include <unordered_set>

#include "tools/tierd/decision.h"
#include "tools/tierd/link.h"

namespace cairn::tiering {

class Walker {
 public:
  // Called for each file. The arguments and the result are those of Planner::consider().
  using Visit = std::function<WallNs(const Policy&, const FileInfo&, bool pinnedItself)>;
  struct Root {
    InodeId ino;  // a directory or a file
    std::string path;
    Policy policy;  // the effective policy of `ino`
  };

  // `link` and `stop` must outlive this object.
  Walker(Link& link, Event& stop) : link_(link), stop_(stop) {}

  // Makes the next walk list every directory. Call it after a rule was edited, and from time to
  // time: a change of a file's times or size does not count as a change of its directory.
  void forget() { known_.clear(); }
  // Walks the tree at `root`. Returns the minimum of the results of `visit`: the earliest time at
  // which a file may have to move. For a skipped directory, uses the results from the walk that
  // last listed it.
  Task<Result<WallNs>> walk(Root root, WallNs now, Visit visit);
  // Like walk(), for every file and directory on which one of `policies` is set.
  Task<Result<WallNs>> walkAll(std::vector<PlacedPolicy> policies, WallNs now, Visit visit);

 private:
  struct Subdirectory {
    InodeId ino;
    std::string name;
    Policy own;
  };
  struct Directory {
    uint64_t version = 0;
    // The inode whose rule applied at the last listing. A rename may move the directory under
    // another rule.
    InodeId ruledBy;
    Pin pin;
    WallNs dueNs = kNever;
    std::vector<Subdirectory> subdirectories;
  };
  struct Walk {
    WallNs now;
    Visit visit;
    WallNs dueNs = kNever;
    Duration worked{};
    std::unordered_set<InodeId> met = {};  // the inodes seen so far that have a policy of their own
  };
  Task<Result<void>> descend(Walk& walk, Root root);
  Task<Result<void>> list(Walk& walk, const Root& at, Directory& directory);
  Task<Result<FileInfo>> fileOf(schema::TierEntry::Reader entry);

  Link& link_;
  Event& stop_;
  std::unordered_map<InodeId, Directory> known_;
};

}  // namespace cairn::tiering
