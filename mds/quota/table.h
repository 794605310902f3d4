// The quotas of all directories, with their records (README.md, mds/FORMAT.md). Owned by State. One
// thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "mds/quota/account.h"
#include "mds/state/inode.h"

namespace cairn::mds {

class Txn;

struct Quota : QuotaAccount {
  InodeId dir;           // identifies the quota
  InodeId outer;         // the quota that this one is nested in; 0: none
  bool removed = false;  // a removed quota has no limits, and stays until `members` is 0
  // If false, the limits are a copy of the parent directory's default (`subdirs`). Without such a
  // default, the quota then has no limits.
  bool ownLimits = true;
  std::optional<QuotaAccount> subdirs;  // the default limits of the subdirectories; has no usage
  bool isScope = false;                 // true if users or groups have quotas in the directory
  bool operator==(const Quota&) const = default;
};

// A default quota does not apply to hidden subdirectories, because gateways and transfers use them
// for the data of many users.
inline bool takesDefault(std::string_view name) {
  return !name.starts_with('.');
}

class QuotaTable {
 public:
  explicit QuotaTable(Txn& txn) : txn_(txn) {}
  Result<void> load();

  [[nodiscard]] const std::map<InodeId, Quota>& all() const { return all_; }
  // The directories whose entries must be recounted (ledger.h). Each value is the readdir cookie of
  // the entry after which the recount continues.
  [[nodiscard]] const std::map<InodeId, uint64_t>& queue() const { return queue_; }
  [[nodiscard]] const Quota* find(InodeId dir) const;
  // The inode's own quota if it has one, or else the quota that the inode is charged to.
  [[nodiscard]] InodeId inside(const Inode& inode) const;
  // The inode itself if it is a scope, or else the scope that the inode is charged in.
  [[nodiscard]] InodeId scopeInside(const Inode& inode) const;
  // `quota` and the quotas around it, innermost first. Omits removed quotas.
  [[nodiscard]] std::vector<const Quota*> chain(InodeId quota) const;

  // These two cannot be rolled back. Only QuotaLedger::finish() may call them.
  void set(const Quota& quota);
  void setQueued(InodeId dir, std::optional<uint64_t> cookie);  // nullopt: leaves the queue

  // For each file with several names, the *link index* lists the names that lie under a quota
  // (README.md). These changes are rolled back if the command fails.
  void putLink(InodeId file, InodeId dir, std::string_view name);
  // When a file gets a second name, the MDS knows only the directory of the older name. The index
  // lists that older name as "". eraseLink() erases the entry for `name`. If there is no such
  // entry, it erases the entry "".
  Result<void> eraseLink(InodeId file, InodeId dir, std::string_view name);
  Result<void> eraseLinks(InodeId file);
  // The lowest-numbered directory that the index lists for the file; 0: none.
  Result<InodeId> firstLink(InodeId file);

  // Called when an existing file gets its first quota, or its first scope. May be empty.
  std::function<void(InodeId)> onCovered;

 private:
  Txn& txn_;
  std::map<InodeId, Quota> all_;
  std::map<InodeId, uint64_t> queue_;
};

Result<Quota> decodeQuota(std::string_view key, std::string_view value);

}  // namespace cairn::mds
