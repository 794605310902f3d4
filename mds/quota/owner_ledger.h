// The changes that one command makes to the quotas of users and groups (README.md). Like
// QuotaLedger, it is part of the command's OpContext, and holds the changes back until the command
// has succeeded.
#pragma once

#include <vector>

#include "mds/quota/owner_table.h"

namespace cairn::mds {

class OpContext;

// The amount that an inode adds to the usage of its owners.
struct OwnerCharge {
  // An unlinked inode is an *orphan* until its last holder closes it. An orphan's bytes are still
  // charged. Other inodes without a name exist only in the trash, and their amount is zero.
  OwnerCharge(const InodeOwners& to, const Charge& charge, bool orphan)
      : owners(to), amount(charge.inodes != 0 || orphan ? charge : Charge()) {
    amount.quota = {};
  }

  InodeOwners owners;
  Charge amount;
  bool operator==(const OwnerCharge&) const = default;
};

// True if `change` is a chown for which the quotas of the new user and group are enforced.
bool isLimitedChown(schema::Setattr::Reader change, schema::Caller::Reader caller);

class OwnerLedger {
 public:
  static constexpr size_t kInodesAtOnce = 1024;

  OwnerLedger(OpContext& ctx, OwnerTable& table)
      : ctx_(ctx), table_(table), uncounted_(table.uncounted()) {}

  // ---- for operations ----
  // Makes the command fail if it pushes a user or a group over a limit.
  void enforce() { enforced_ = true; }
  // Marks `id` as having its own limits. Returns the accounts whose limits the caller must set.
  // If `id` stands for the default limits of users or of groups, the result includes all
  // accounts that use those defaults. The first quota in the whole filesystem starts a count of all
  // inodes. The inodes of a scope are counted by QuotaLedger::setScope().
  Result<std::vector<QuotaAccount*>> ensure(OwnerQuotaId id);
  // Removes the limits of `id`, so that the default limits apply again. Removing the last quota in
  // the whole filesystem ends the counting there. Errors: kNotFound.
  Result<void> remove(OwnerQuotaId id);
  void removeAll(InodeId scope);
  // True if an owner or a default has its own limits in the scope; 0: in the whole filesystem.
  [[nodiscard]] bool hasLimits(InodeId scope) const;
  // Counts up to kInodesAtOnce of the uncounted inodes.
  Result<void> countMore();

  // ---- for OpContext, in this order ----
  // Call for each changed inode, after QuotaLedger::recount().
  void transfer(InodeId ino, const OwnerCharge& before, const OwnerCharge& after);
  // Starts and ends grace periods. Errors: kQuota, see enforce().
  Result<void> judge();
  void finish();

 private:
  OwnerQuota& change(OwnerQuotaId id);
  auto changeAll(InodeId scope);
  std::vector<QuotaAccount*> withFollowers(OwnerQuotaId id);

  OpContext& ctx_;
  OwnerTable& table_;
  OwnerQuotas changed_;
  UncountedInodes uncounted_;
  bool enforced_ = false;
};

}  // namespace cairn::mds
