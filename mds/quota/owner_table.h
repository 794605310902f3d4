// The quotas and the usage of all users and groups, with their records (README.md, mds/FORMAT.md).
// Owned by State. One thread.
#pragma once

#include <array>
#include <map>
#include <string_view>

#include "common/base/result.h"
#include "common/schema/quota_owner.h"
#include "mds/quota/account.h"

namespace cairn::mds {

class Txn;

struct OwnerQuota : QuotaAccount {
  QuotaOwner owner;
  bool ownLimits = false;  // false if the limits are a copy of the default
  bool operator==(const OwnerQuota&) const = default;
};

// An inode is charged to its user and to its group.
using InodeOwners = std::array<QuotaOwner, 2>;
inline InodeOwners ownersOf(const Inode& inode) {
  return {QuotaOwner::user(inode.uid), QuotaOwner::group(inode.gid)};
}

// When the first quota of a user or group is set, the MDS counts the existing inodes in steps. The
// inodes with numbers in [from, to) are not counted yet.
struct UncountedInodes {
  uint64_t from = 0, to = 0;

  [[nodiscard]] bool empty() const { return from >= to; }
  [[nodiscard]] bool contains(InodeId ino) const { return ino.value >= from && ino.value < to; }
  bool operator==(const UncountedInodes&) const = default;
};

class OwnerTable {
 public:
  explicit OwnerTable(Txn& txn) : txn_(txn) {}
  Result<void> load();

  // False if no quota is set. Nothing is counted then.
  [[nodiscard]] bool active() const { return !all_.empty(); }
  // Each user and group that owns an inode or has limits of its own.
  [[nodiscard]] const std::map<QuotaOwner, OwnerQuota>& all() const { return all_; }
  [[nodiscard]] const UncountedInodes& uncounted() const { return uncounted_; }
  // If `owner` is missing from all(), the result has the default limits and zero usage.
  [[nodiscard]] OwnerQuota of(QuotaOwner owner) const;
  [[nodiscard]] bool limitsBytes(QuotaOwner owner) const;

  // These cannot be rolled back. Only OwnerLedger::finish() may call them.
  void set(const OwnerQuota& quota);
  void setUncounted(UncountedInodes range);
  void clear();

 private:
  Txn& txn_;
  std::map<QuotaOwner, OwnerQuota> all_;
  UncountedInodes uncounted_;
};

Result<OwnerQuota> decodeOwnerQuota(std::string_view key, std::string_view value);
Result<UncountedInodes> decodeUncounted(std::string_view key, std::string_view value);

}  // namespace cairn::mds
