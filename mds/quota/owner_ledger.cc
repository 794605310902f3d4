#include "mds/quota/owner_ledger.h"

#include <algorithm>
#include <string>
#include <utility>

#include "mds/ops/context.h"
#include "mds/state/keys.h"
#include "mds/state/records.h"

namespace cairn::mds {

bool isLimitedChown(schema::Setattr::Reader change, schema::Caller::Reader caller) {
  // The process was told long ago that a held change has succeeded.
  if (change.getHeldNs() != 0 || (!change.getSetUid() && !change.getSetGid())) return false;
  // As on ext4 and XFS, root may give files to any owner. An unknown caller may be root.
  return caller.getUid() != 0 && caller.getUid() != UINT32_MAX;
}

OwnerQuota& OwnerLedger::change(QuotaOwner owner) {
  const auto [it, isNew] = changed_.try_emplace(owner);
  if (isNew) it->second = table_.of(owner);
  return it->second;
}

// ---- Creating and removing quotas ----

std::vector<QuotaAccount*> OwnerLedger::withFollowers(QuotaOwner owner) {
  std::vector<QuotaAccount*> accounts{&change(owner)};
  if (!owner.isDefault()) return accounts;
  changed_.insert(table_.all().begin(), table_.all().end());
  for (auto& [other, quota] : changed_)
    if (other.defaults() == owner && !quota.ownLimits && !other.isRoot())
      accounts.push_back(&quota);
  return accounts;
}

Result<std::vector<QuotaAccount*>> OwnerLedger::ensure(QuotaOwner owner) {
  if (!table_.active()) {
    ctx_.counters().ownerQuotas = true;
    uncounted_ = {kRootInode.value, ctx_.counters().nextInode};
    TRY(countMore());
  }
  change(owner).ownLimits = true;
  return withFollowers(owner);
}

Result<void> OwnerLedger::remove(QuotaOwner owner) {
  if (!change(owner).ownLimits)
    return fail(Errc::kNotFound, "no quota is set for " + owner.text() +
                                     "; see: cairn quota ls --" + owner.type() + "s");
  const OwnerQuota defaults = owner.isDefault() ? OwnerQuota() : table_.of(owner.defaults());
  for (QuotaAccount* account : withFollowers(owner)) account->takeLimits(defaults);
  change(owner).ownLimits = false;
  ctx_.counters().ownerQuotas = std::ranges::any_of(table_.all(), [&](const auto& entry) {
    return entry.second.ownLimits && entry.first != owner;
  });
  return {};
}

// ---- Usage and limits ----

void OwnerLedger::add(const InodeOwners& owners, const Charge& amount) {
  if (amount.members == 0) return;
  for (QuotaOwner owner : owners) change(owner).add(amount);
}

// Reads the inodes as they were before this command. transfer() adds the command's changes.
Result<void> OwnerLedger::countMore() {
  if (uncounted_.empty()) return {};
  State& state = ctx_.state();
  Result<Inode> inode;
  size_t counted = 0;
  auto count = [&](std::string_view key, std::string_view value) {
    inode = decodeInode(key, value);
    if (!inode || !uncounted_.contains(inode->ino)) return false;
    const OwnerCharge charge(ownersOf(*inode), Charge::of(*inode),
                             state.orphans.contains(inode->ino));
    add(charge.owners, charge.amount);
    uncounted_.from = inode->ino.value + 1;
    return ++counted < kInodesAtOnce;
  };
  TRY(state.txn.scan(std::string(1, keys::kInode), keys::inode(InodeId(uncounted_.from)), count));
  TRY(inode);
  if (counted < kInodesAtOnce || uncounted_.empty()) uncounted_ = {};
  return {};
}

void OwnerLedger::transfer(InodeId ino, const OwnerCharge& before, const OwnerCharge& after) {
  if (before == after || uncounted_.contains(ino)) return;
  add(before.owners, before.amount.refund());
  add(after.owners, after.amount);
}

Result<void> OwnerLedger::judge() {
  for (auto& [owner, quota] : changed_) {
    quota.updateGrace(ctx_.timeNs());
    if (!enforced_ || ctx_.command().hasBatched()) continue;
    QuotaAccount before = table_.of(owner), after = quota;
    // If the owner receives a file without a name, all such files must fit: they may be linked.
    if (after.unlinkedBytes > before.unlinkedBytes) before.unlinkedBytes = after.unlinkedBytes = 0;
    // Earlier checks have ignored a removed file that is still open, so its restore is growth.
    if (ctx_.command().getMutation().isTrashRestore())
      before.bytes.used -= std::exchange(before.unlinkedBytes, 0);
    if (after.grewPastLimit(before, ctx_.timeNs()))
      return fail(Errc::kQuota, "the quota of " + owner.text() +
                                    " is used up; see: cairn quota ls --" + owner.text());
  }
  return {};
}

void OwnerLedger::finish() {
  if (!ctx_.counters().ownerQuotas) return table_.clear();
  for (const auto& [owner, quota] : changed_) table_.set(quota);
  table_.setUncounted(uncounted_);
}

}  // namespace cairn::mds
