// The changes that one command makes to quotas (README.md). The ledger is part of the command's
// OpContext. It holds the changes back until the command has succeeded.
//
// OpContext reports all changes of names and inodes, so an operation does no counting. An operation
// that a limit may refuse calls enforce().
#pragma once

#include <set>

#include "mds/quota/table.h"

namespace cairn::mds {

class OpContext;

class QuotaLedger {
 public:
  // A *recount* corrects Inode::quota and Inode::scope below a directory whose quotas have changed,
  // or that has moved. One command recounts at most this many directory entries.
  static constexpr size_t kEntriesAtOnce = 1024;
  // The maximum number of subdirectories in a directory that sets default limits for them. The
  // number is limited because each subdirectory that takes the default has its own quota, and all
  // quotas stay in memory.
  static constexpr uint32_t kMaxSubdirs = 100'000;

  QuotaLedger(OpContext& ctx, QuotaTable& table) : ctx_(ctx), table_(table) {}

  // ---- for operations ----
  // The quota that the directory's entries are charged to; 0: none.
  [[nodiscard]] InodeId inside(const Inode& dir) const {
    return hasQuota(dir.ino) ? dir.ino : dir.quota;
  }
  [[nodiscard]] bool hasQuota(InodeId dir) const;
  // A *scope* is a directory in which users or groups have quotas. Returns the scope that the
  // directory's entries are charged in; 0: none.
  [[nodiscard]] InodeId scopeInside(const Inode& dir) const {
    return isScope(dir.ino) ? dir.ino : dir.scope;
  }
  [[nodiscard]] bool isScope(InodeId dir) const;
  // Makes the command fail if it pushes a quota over a limit. Applies to the quota inside(dir), and
  // to all quotas that enclose that one.
  void enforce(const Inode& dir) { enforced_.push_back(&dir); }
  // These two return limits for the caller to change, and create them if there are none: the
  // directory's own limits, or the default for its subdirectories.
  Result<QuotaAccount*> ownLimits(Inode& dir);
  Result<QuotaAccount*> subdirLimits(Inode& dir);
  // Errors: kNotFound.
  Result<void> dropOwnLimits(Inode& dir);
  Result<void> dropSubdirLimits(Inode& dir);
  // Sets whether the directory is a scope. OwnerLedger keeps the limits in the scope.
  Result<void> setScope(Inode& dir, bool on);
  // Ends the quota, whatever limits it has. Requires: hasQuota(dir.ino).
  void remove(const Inode& dir);
  // Makes this command continue the recounts that earlier commands left in QuotaTable::queue().
  void resume() { resumes_ = true; }

  // ---- for OpContext, in this order ----
  // False if there are no quotas, so that none of the following calls is needed.
  [[nodiscard]] bool active() const;
  // Call these two before `child.parent` changes.
  Result<void> attached(const Inode& dir, std::string_view name, const Inode& child);
  Result<void> detached(const Inode& dir, std::string_view name, const Inode& child);
  // Updates the quota and the scope of the inodes that gained or lost a name, and of the inodes
  // below them.
  Result<void> recount();
  // Call for each changed inode. A default Charge stands for an inode that does not exist.
  void transfer(const Charge& before, const Charge& after);
  // Starts and ends grace periods. Errors: kQuota, see enforce().
  Result<void> judge();
  void finish();

 private:
  [[nodiscard]] const Quota* find(InodeId dir) const;
  Quota& change(InodeId dir);
  [[nodiscard]] const QuotaAccount* defaultIn(InodeId dir) const;
  Result<Quota*> ensure(Inode& dir);
  Result<void> follow(Inode& dir, const QuotaAccount* given);
  Result<void> reconsider(Inode& dir);
  Result<Inode*> existing(InodeId ino);
  Result<void> place(Inode& inode);
  Result<void> placeFromRoot(Inode& dir);
  void assign(Inode& inode, InodeId quota, InodeId scope);
  void nest(Quota& quota, InodeId outer);
  void enqueue(const Inode& dir);
  Result<size_t> recountEntries(InodeId dir, uint64_t cookie, size_t limit);

  OpContext& ctx_;
  QuotaTable& table_;
  std::map<InodeId, Quota> changed_;
  std::map<InodeId, uint64_t> queued_;  // as QuotaTable::queue()
  std::set<InodeId> taken_;             // directories that this command has taken off the queue
  std::vector<InodeId> renamed_;        // inodes that gained or lost a name
  std::set<InodeId> underDefault_;      // directories in `renamed_` that a default quota covers
  std::vector<InodeId> covered_;        // for QuotaTable::onCovered
  std::vector<const Inode*> enforced_;
  bool resumes_ = false;
};

}  // namespace cairn::mds
