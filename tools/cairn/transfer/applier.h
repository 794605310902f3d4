// Applies steps (stream.h) to a directory tree. No step can reach a file outside of the tree: the
// applier starts at the top, looks up one name at a time, and never follows a symbolic link.
#pragma once

#include <map>
#include <set>

#include "tools/cairn/transfer/site.h"
#include "tools/cairn/tree_diff.h"

namespace cairn::tools::transfer {

class SettingsRestorer;

// The attributes that reveal a write to a file, even if the writer has restored the mtime.
struct WriteMarks {
  // `attr` is a client::Attr or a DiffEntry.
  static WriteMarks of(const auto& attr) {
    return {attr.size, attr.dataVersion, attr.mtimeNs, attr.ctimeNs};
  }

  [[nodiscard]] bool writtenSince(const WriteMarks& then) const {
    return size != then.size || mtimeNs != then.mtimeNs || dataDiffers(*this, then);
  }

  uint64_t size = 0, dataVersion = 0;
  int64_t mtimeNs = 0, ctimeNs = 0;
};

// The changes that applySteps() has made so far.
struct Applied {
  bool began = false;    // if false, the tree is unchanged
  bool resumed = false;  // set by the caller: an earlier stream may have finished any node
  // After an error: another program has changed the new tree, so it must not be resumed.
  bool altered = false;
  // The attributes that kFinish has given to each inode. If an earlier rollback has restored
  // inodes, the caller adds their attributes to this map before it calls applySteps().
  std::map<InodeId, Stat> finished;
  // The ctime of each finished inode after its last step. Not filled for a new tree.
  std::map<InodeId, int64_t> ctimesNs;
  // The names that the steps have given. Not filled for a new tree. The caller adds those that an
  // earlier rollback has restored.
  std::map<DiffEntry::Place, InodeId> placed;
  // The last known state of the files that were checked or shortened, until a step opens them. The
  // caller adds the files that an earlier rollback has restored.
  std::map<InodeId, WriteMarks> unwritten;
  // After an error: the inodes that the steps have made or begun to change, but not finished.
  std::set<InodeId> begun;
  // The flags that inodes get after the last step. The caller may add inodes. A step that finishes
  // or removes an inode replaces its entry.
  FlagMap flags;
};

// What applySteps() may do to the flags of chattr(1). To *lift* a flag is to clear it.
struct FlagRules {
  bool sets = true;        // if false, kProtect is ignored
  bool liftsBase = false;  // kLift may lift the flags that `before` shows
  FlagMap own = {};        // kLift may lift these flags
  // These flags may be lifted without a kLift step. If kFind finds such an inode and no step
  // declares its flags, the inode loses them permanently.
  FlagMap released = {};
  // Called before the first flag is set, with all the flags that will be set.
  std::function<Task<Result<void>>(FlagMap)> note = {};
};

// Applies the steps of `source` to `top`. The changes are durable when the call returns. After an
// error, the tree may be partly changed.
// `before` is a snapshot that shows `top` before the first step. Leave it unset for a new tree.
// A rollback passes `settings`; the nodes of its steps are the snapshot's live inode numbers.
// Errors: kBusy if a step affects a file that another program has locked or changed;
// in a new tree, kBusy also if a directory has more or fewer entries than its kFinish says;
// kPermission if it affects a protected file, and `rules` do not allow lifting the flag;
// kQuota before the first change, if kExpect steps announce a result that does not fit.
Task<Result<void>> applySteps(Site& site, Directory top, StepSource source, Applied& applied,
                              FlagRules rules = {}, InodeId before = {},
                              SettingsRestorer* settings = nullptr);

}  // namespace cairn::tools::transfer
