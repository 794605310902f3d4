// The quotas and the usage of all users and groups, with their records (README.md, mds/FORMAT.md).
// Owned by State. One thread.
#pragma once

#include <array>
#include <map>
#include <ranges>
#include <string_view>

#include "common/base/result.h"
#include "common/schema/quota_owner.h"
#include "mds/quota/account.h"

namespace cairn::mds {

class Txn;

// Identifies the quota of a user or a group: in one scope (README.md), or in the whole filesystem.
struct OwnerQuotaId {
  OwnerQuotaId(QuotaOwner of = {}, InodeId in = {}) : scope(in), owner(of) {}

  InodeId scope;  // 0: the whole filesystem
  QuotaOwner owner;

  [[nodiscard]] OwnerQuotaId defaults() const { return {owner.defaults(), scope}; }
  auto operator<=>(const OwnerQuotaId&) const = default;
};

// The kQuota error for a change that does not fit.
Error quotaError(OwnerQuotaId id);

struct OwnerQuota : QuotaAccount {
  OwnerQuotaId id;
  bool ownLimits = false;  // false if the limits are a copy of the default
  bool operator==(const OwnerQuota&) const = default;
};

using OwnerQuotas = std::map<OwnerQuotaId, OwnerQuota>;

// The entries of `quotas` that belong to `scope`. Scope 0 stands for the whole filesystem.
inline auto inScope(auto& quotas, InodeId scope) {
  return std::ranges::subrange(quotas.lower_bound(OwnerQuotaId({}, scope)),
                               quotas.lower_bound(OwnerQuotaId({}, InodeId(scope.value + 1))));
}

// An inode is charged to its user and to its group: in the whole filesystem, and in its scope.
struct InodeOwners {
  std::array<QuotaOwner, 2> owners;
  InodeId scope;

  // Calls `visit` with the OwnerQuotaId of each of these quotas.
  void each(auto visit) const {
    for (QuotaOwner owner : owners) {
      visit(OwnerQuotaId(owner));
      if (scope) visit(OwnerQuotaId(owner, scope));
    }
  }
  bool operator==(const InodeOwners&) const = default;
};

inline InodeOwners ownersOf(const Inode& inode) {
  return {{QuotaOwner::user(inode.uid), QuotaOwner::group(inode.gid)}, inode.scope};
}

// When the first quota of a user or group in the whole filesystem is set, the MDS counts the
// existing inodes in steps. The inodes with numbers in [from, to) are not counted yet.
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

  // False if no quota is set for the whole filesystem. Only scopes are counted then.
  [[nodiscard]] bool active() const { return !all_.empty() && !all_.begin()->first.scope; }
  // Each user and group that owns an inode or has limits of its own.
  [[nodiscard]] const OwnerQuotas& all() const { return all_; }
  [[nodiscard]] const UncountedInodes& uncounted() const { return uncounted_; }
  // If `id` is missing from all(), the result has the default limits and zero usage.
  [[nodiscard]] OwnerQuota of(OwnerQuotaId id) const;
  [[nodiscard]] bool limitsBytes(OwnerQuotaId id) const;

  // These cannot be rolled back. Only OwnerLedger::finish() may call them.
  void set(const OwnerQuota& quota);
  void setUncounted(UncountedInodes range);
  void deactivate();  // deletes the records of the whole filesystem, but not those of scopes

 private:
  Txn& txn_;
  OwnerQuotas all_;
  UncountedInodes uncounted_;
};

Result<OwnerQuota> decodeOwnerQuota(std::string_view key, std::string_view value);
Result<UncountedInodes> decodeUncounted(std::string_view key, std::string_view value);

}  // namespace cairn::mds
