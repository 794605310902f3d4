// The visitor of `cairn cp`: makes each entry of the target equal to the one in the source.
//
// Invariants:
//   - Below the target, each system call names one entry of an open directory, or an open inode.
//   - The data of an existing file is never changed. A new file is made durable, then replaces it.
//   - A new directory is private to this user until its entries have been copied.
//   - An existing directory loses the permissions that its source lacks before it is filled.
#pragma once

#include <mutex>
#include <set>
#include <shared_mutex>

#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/copy_ends.h"
#include "tools/cairn/bulk/new_file.h"
#include "tools/cairn/bulk/pruning.h"

namespace cairn::tools::bulk {

struct CopyCounts {
  std::atomic<uint64_t> copied = 0, updated = 0, unchanged = 0;  // entries of all kinds
  std::atomic<uint64_t> deleted = 0, excluded = 0, errors = 0, mismatches = 0;
  std::atomic<uint64_t> copiedBytes = 0, verifiedBytes = 0;
};

class Copier : public TreeVisitor {
 public:
  Copier(const CopyOptions& options, const CopyEnds& ends, const Pruned& pruned,
         ChangeSink onChange);

  bool begin(TreeEntry& top) override;
  bool listed(TreeEntry& entry) override;
  void visit(TreeEntry& file) override;
  bool enter(TreeEntry& directory) override;
  void leave(TreeEntry& directory, int error) override;
  [[nodiscard]] std::string progress() const override;

  // Call after the walk. Makes all filesystems of the target durable.
  void sync();

  CopyCounts counts;

 private:
  enum class Outcome { kCopied, kUpdated, kUnchanged };

  struct Directory {
    explicit Directory(int opened) : source(opened) {}
    Node source;
    std::optional<Node> copy;  // unset in a dry run if the target lacks the directory
    Outcome outcome = Outcome::kCopied;
    std::set<std::string> names;  // for checkHasNames(); guarded by `mutex_` until leave()
  };

  // The names of one inode of the source.
  struct LinkGroup {
    std::mutex mutex;  // held while one name is copied; taken before `mutex_`
    std::string path;  // of the first copy, relative to `ends_.parent`; empty before that copy
    InodeKey copy;
  };

  [[nodiscard]] std::string below(const TreeEntry& entry) const;
  [[nodiscard]] std::string targetPath(const TreeEntry& entry) const;
  bool replacesLedgers(const TreeEntry& entry);
  Directory& directoryOf(const TreeEntry& entry);
  // Opens the entry's present counterpart in the target into `old`, if there is one.
  Result<Place> findPlace(const TreeEntry& entry, std::optional<Node>& old);
  Result<void> readXattrsOf(const TreeEntry& entry, Node& source);
  Result<void> noteFilesystem(const Node& directory);

  Result<void> openDirectory(const TreeEntry& entry, Directory& directory);
  Result<Outcome> copyWithinRoom(const TreeEntry& entry);
  Result<Outcome> copyName(const TreeEntry& entry);
  Result<Outcome> linkToFirst(const LinkGroup& group, const Place& place, const Node* old);
  Result<Outcome> copyInode(const TreeEntry& entry, Node& source, const Place& place, Node* old);
  // Reserves the existing file `old` as the copy of `source`. Returns false if `old` is the source
  // itself, or is already reserved as the copy of another inode.
  bool claim(const Node& old, const Node& source);
  // Returns true if the target refuses some attributes of `source`, so that a new copy would not
  // differ from `old`. Then also reports the refusal. Requires: `old` has the contents of `source`.
  bool isBestCopy(const TreeEntry& entry, const Node& old, const Node& source, const Place& place);
  Result<bool> hasContentOf(const TreeEntry& entry, const Node& old, const Node& source);
  Result<void> copyFile(const TreeEntry& entry, const Node& found, const Place& place);
  Result<void> copySpecial(const TreeEntry& entry, const Node& source, const Place& place);

  void count(const TreeEntry& entry, Outcome outcome);
  // Reports the error, if there is one. Returns true if there is none.
  bool passed(const TreeEntry& entry, const Result<void>& result);

  const CopyOptions& options_;
  const CopyEnds& ends_;
  const Pruned& pruned_;
  const ChangeSink onChange_;
  std::optional<Node> target_;  // set before any entry below the top is listed

  // Each copy of a file shares it, and a second attempt holds it alone. Taken before all others.
  std::shared_mutex room_;
  std::atomic<bool> targetIsFull_ = false;  // a second attempt has failed too

  std::atomic<dev_t> obeysRoot_ = 0;  // the last filesystem on which a new file belonged to root

  std::mutex mutex_;                                                    // guards the members below
  std::map<const TreeEntry*, std::unique_ptr<Directory>> directories_;  // from enter() to leave()
  // The key has the mtime, because a new file can get the inode number of a removed one.
  std::map<std::tuple<InodeKey, int64_t, uint32_t>, LinkGroup> links_;
  std::map<InodeKey, InodeKey> claimed_;  // the source of each old file with several names
  std::map<dev_t, std::unique_ptr<Node>> filesystems_;  // an open directory of each
  std::set<std::string> foreignXattrs_;                 // names already reported in a warning
};

}  // namespace cairn::tools::bulk
