// The quotas of all directories, with their records (README.md, mds/FORMAT.md). Owned by State. One
// thread.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "mds/state/inode.h"

namespace cairn::mds {

class Txn;

// The limits and the usage of one resource: bytes or inodes.
struct QuotaMeter {
  static constexpr uint64_t kUnlimited = UINT64_MAX;

  uint64_t soft = 0, hard = 0;  // 0: no limit
  uint64_t used = 0;            // includes the usage of nested quotas
  int64_t graceEndsNs = 0;      // 0 unless `used` is above the soft limit

  // The limit in force: the soft limit after the grace period, and otherwise the hard limit.
  [[nodiscard]] uint64_t limit(int64_t nowNs) const;
  [[nodiscard]] uint64_t left(int64_t nowNs) const;
  bool operator==(const QuotaMeter&) const = default;
};

struct Quota {
  InodeId dir;    // identifies the quota
  InodeId outer;  // the quota that this one is nested in; 0: none
  QuotaMeter bytes, inodes;
  uint32_t graceSec = 7 * 24 * 3600;
  uint64_t members = 0;        // like inodes.used, but includes unlinked inodes
  uint64_t unlinkedBytes = 0;  // the part of bytes.used that belongs to files without a name
  bool removed = false;        // a removed quota has no limits, and stays until `members` is 0
  bool operator==(const Quota&) const = default;
};

// An amount that is added to a quota's usage.
struct Charge {
  InodeId quota;
  uint64_t bytes = 0, inodes = 0, members = 0, unlinkedBytes = 0;

  // The amount that the inode adds to its quota, as cairn-quota(7) defines it.
  static Charge of(const Inode& inode);
  // The whole usage of a quota, as it counts for the outer quota.
  static Charge of(const Quota& quota);
  bool operator==(const Charge&) const = default;
};

class QuotaTable {
 public:
  explicit QuotaTable(Txn& txn) : txn_(txn) {}
  Result<void> load();

  [[nodiscard]] const std::map<InodeId, Quota>& all() const { return all_; }
  // The directories whose entries must be recounted (ledger.h). Each value is a readdir cookie: the
  // recount continues after that entry.
  [[nodiscard]] const std::map<InodeId, uint64_t>& queue() const { return queue_; }
  [[nodiscard]] const Quota* find(InodeId dir) const;
  // The inode's own quota if it has one, or else the quota that the inode is charged to.
  [[nodiscard]] InodeId inside(const Inode& inode) const;
  // `quota` and the quotas around it, innermost first. Omits removed quotas.
  [[nodiscard]] std::vector<const Quota*> chain(InodeId quota) const;

  // These two cannot be rolled back. Only QuotaLedger::finish() may call them.
  void set(const Quota& quota);
  void setQueued(InodeId dir, std::optional<uint64_t> cookie);  // nullopt: leaves the queue

  // For each file with several names, the *link index* lists the names that lie under a quota
  // (README.md). These changes are rolled back if the command fails.
  void putLink(InodeId file, InodeId dir, std::string_view name);
  // Erases the index entry for `name`. If there is none, erases the entry with the empty name,
  // which stands for the file's first name.
  Result<void> eraseLink(InodeId file, InodeId dir, std::string_view name);
  // The lowest-numbered directory that the index lists for the file; 0: none.
  Result<InodeId> firstLink(InodeId file);

  // Called when an existing file that had no quota comes under one. May be empty.
  std::function<void(InodeId)> onCovered;

 private:
  Txn& txn_;
  std::map<InodeId, Quota> all_;
  std::map<InodeId, uint64_t> queue_;
};

Result<Quota> decodeQuota(std::string_view key, std::string_view value);

}  // namespace cairn::mds
