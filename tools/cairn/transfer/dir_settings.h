// A rollback brings a removed directory back as a new inode. This class gives that inode the
// settings of the old one: quotas, rules and so on (README.md).
#pragma once

#include <set>

#include "tools/cairn/transfer/bucket_warnings.h"
#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

class SettingsRestorer {
 public:
  // `present` is the top of a snapshot that shows `top` before this attempt. `interrupted` is 0, or
  // the same for an interrupted attempt.
  SettingsRestorer(Site& site, const Directory& top, InodeId present, InodeId interrupted)
      : site_(site), topPath_(top.path), present_(present), interrupted_(interrupted) {}

  // Call for each directory that the rollback removes, before it makes the first one.
  void noteRemoved(const Directory& dir) { removed_[dir.path] = dir.ino; }
  // Call while `made` is still empty. `original` is the directory that it stands for, as a live
  // inode number. A setting that the MDS refuses is no error; report() names it.
  Task<Result<void>> restore(Directory made, InodeId original);
  // Call before an inode gets the extended attributes `wanted` instead of those named `present`.
  Task<Result<void>> warnOfS3Changes(std::string path, const client::Attr& inode,
                                     const std::vector<std::string>& present,
                                     const BucketWarnings::Xattrs& wanted);
  // Call after the last step. Also finds the keys that were confined to an original directory.
  Task<Result<void>> finish();
  // Prints what was restored, and what was not. `pairs` has the new directories below `top`.
  void report(const Directory& top, const std::vector<EntryPair>& pairs) const;

 private:
  enum class Origin : uint8_t { kOriginal, kReplaced };
  struct Outcome {
    std::map<std::string, Origin> origins;  // of each kind of setting that was set
    std::map<std::string, Error> refusals;  // by kind
    std::vector<std::string> lostKeys;
  };

  // The directory that the interrupted attempt has removed at this path, or 0.
  Task<Result<InodeId>> removedEarlier(std::string path);
  Task<Result<void>> copy(InodeId from, InodeId to, Origin origin);
  Task<Result<void>> apply(schema::DirSetting::Reader setting, InodeId to, Origin origin);

  Site& site_;
  const std::string topPath_;
  const InodeId present_, interrupted_;
  std::map<std::string, InodeId> removed_;  // by path
  std::map<InodeId, InodeId> made_;         // by their originals
  std::map<InodeId, InodeId> replaced_;     // by the new directories; these lie in snapshots
  BucketWarnings buckets_{site_};
  std::map<InodeId, Outcome> outcomes_;
  std::set<InodeId> readOnly_;  // set last, because a read-only tree takes no expiry rule
  bool mdsTooOld_ = false;
};

}  // namespace cairn::tools::transfer
