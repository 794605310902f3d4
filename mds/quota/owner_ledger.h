// The changes that one command makes to the quotas of users and groups (README.md). Like
// QuotaLedger, it is part of the command's OpContext, and holds the changes back until the command
// has succeeded.
#pragma once

#include <map>
#include <vector>

#include "mds/quota/owner_table.h"

namespace cairn::mds {

class OpContext;

// The amount that an inode adds to the usage of its owners.
struct OwnerCharge {
  // An unlinked inode is an *orphan* until its last holder closes it. An orphan's bytes are still
  // charged. Other inodes without a name exist only in the trash, and their amount is zero.
  OwnerCharge(const InodeOwners& to, const Charge& charge, bool orphan)
      : owners(to), amount(charge.inodes != 0 || orphan ? charge : Charge()) {}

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
  // Marks `owner` as having its own limits. Returns the accounts whose limits the caller must set.
  // If `owner` stands for the default limits of users or of groups, the result includes all
  // accounts that use those defaults. When the first quota is set, the MDS starts to count the
  // usage of all owners.
  Result<std::vector<QuotaAccount*>> ensure(QuotaOwner owner);
  // Removes the limits of `owner`, so that the default limits apply again. Removing the last quota
  // ends all counting. Errors: kNotFound.
  Result<void> remove(QuotaOwner owner);
  // Counts up to kInodesAtOnce of the uncounted inodes.
  Result<void> countMore();

  // ---- for OpContext, in this order ----
  // Call for each changed inode, if Counters::ownerQuotas is set.
  void transfer(InodeId ino, const OwnerCharge& before, const OwnerCharge& after);
  // Starts and ends grace periods. Errors: kQuota, see enforce().
  Result<void> judge();
  void finish();

 private:
  OwnerQuota& change(QuotaOwner owner);
  std::vector<QuotaAccount*> withFollowers(QuotaOwner owner);
  void add(const InodeOwners& owners, const Charge& amount);

  OpContext& ctx_;
  OwnerTable& table_;
  std::map<QuotaOwner, OwnerQuota> changed_;
  UncountedInodes uncounted_;
  bool enforced_ = false;
};

}  // namespace cairn::mds
