// Walks the directory trees that have a rule or a pin. Passes each file to a callback, with its
// *effective policy*: the rule and the pin that apply to the file, including inherited ones. One
// reactor thread; one walk at a time.
//
// The walker remembers each directory that it has listed. A later walk visits the files of that
// directory again only in these cases:
//   - The directory has changed.
//   - The directory has come under another rule or pin.
//   - One of its files is due to move.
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

  // Makes the next walk list every directory. Call it after a rule was edited. Also call it from
  // time to time: if only a file's times or size change, its directory counts as unchanged, so
  // walks keep skipping the file.
  void forget() { known_.clear(); }
  // Walks the tree at `root`. Returns the minimum of the results of `visit`: the earliest time at
  // which a file may have to move. For a skipped directory, uses the results from the walk that
  // last listed it.
  Task<Result<WallNs>> walk(Root root, WallNs now, Visit visit);
  // Like walk(), for every file and directory on which one of `policies` is set.
  Task<Result<WallNs>> walkAll(std::vector<PlacedPolicy> policies, WallNs now, Visit visit);
  // Visits each file of the tree at `root`, even a file without a policy.
  Task<Result<void>> walkFiles(Root root, std::function<void(const FileInfo&)> visit);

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
    bool everyFile = false;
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
