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

OwnerQuota& OwnerLedger::change(OwnerQuotaId id) {
  const auto [it, isNew] = changed_.try_emplace(id);
  OwnerQuota& quota = it->second;
  if (!isNew) return quota;
  quota = table_.of(id);
  // The command that sets a scope's first default also begins to count the scope's owners.
  const auto defaults = changed_.find(id.defaults());
  if (defaults != changed_.end() && !quota.ownLimits && !id.owner.isRoot())
    quota.takeLimits(defaults->second);
  return quota;
}

auto OwnerLedger::changeAll(InodeId scope) {
  const auto stored = inScope(table_.all(), scope);
  changed_.insert(stored.begin(), stored.end());
  return inScope(changed_, scope);
}

// ---- Creating and removing quotas ----

std::vector<QuotaAccount*> OwnerLedger::withFollowers(OwnerQuotaId id) {
  std::vector<QuotaAccount*> accounts{&change(id)};
  if (!id.owner.isDefault()) return accounts;
  for (auto& [other, quota] : changeAll(id.scope))
    if (other.defaults() == id && !quota.ownLimits && !other.owner.isRoot())
      accounts.push_back(&quota);
  return accounts;
}

Result<std::vector<QuotaAccount*>> OwnerLedger::ensure(OwnerQuotaId id) {
  if (!id.scope && !table_.active()) {
    ctx_.counters().ownerQuotas = true;
    uncounted_ = {kRootInode.value, ctx_.counters().nextInode};
    TRY(countMore());
  }
  change(id).ownLimits = true;
  return withFollowers(id);
}

Result<void> OwnerLedger::remove(OwnerQuotaId id) {
  if (!change(id).ownLimits)
    return fail(Errc::kNotFound,
                "no quota is set for " + id.owner.text() +
                    (id.scope ? " in this directory" : " in the whole filesystem") +
                    "; see: cairn quota ls --" + id.owner.type() + "s");
  const OwnerQuota defaults = id.owner.isDefault() ? OwnerQuota() : table_.of(id.defaults());
  for (QuotaAccount* account : withFollowers(id)) account->takeLimits(defaults);
  change(id).ownLimits = false;
  if (!id.scope) ctx_.counters().ownerQuotas = hasLimits({});
  return {};
}

void OwnerLedger::removeAll(InodeId scope) {
  for (auto& [id, quota] : changeAll(scope)) {
    quota.takeLimits({});
    quota.ownLimits = false;
  }
}

bool OwnerLedger::hasLimits(InodeId scope) const {
  return std::ranges::any_of(inScope(table_.all(), scope), [&](const auto& stored) {
    const auto changed = changed_.find(stored.first);
    return (changed != changed_.end() ? *changed : stored).second.ownLimits;
  });
}

// ---- Usage and limits ----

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
    if (charge.amount.members != 0)
      for (QuotaOwner owner : charge.owners.owners) change(owner).add(charge.amount);
    uncounted_.from = inode->ino.value + 1;
    return ++counted < kInodesAtOnce;
  };
  TRY(state.txn.scan(std::string(1, keys::kInode), keys::inode(InodeId(uncounted_.from)), count));
  TRY(inode);
  if (counted < kInodesAtOnce || uncounted_.empty()) uncounted_ = {};
  return {};
}

void OwnerLedger::transfer(InodeId ino, const OwnerCharge& before, const OwnerCharge& after) {
  if (before == after) return;
  const bool countedInWhole = ctx_.counters().ownerQuotas && !uncounted_.contains(ino);
  const auto add = [&](const InodeOwners& owners, const Charge& amount) {
    if (amount.members == 0) return;
    owners.each([&](OwnerQuotaId id) {
      if (id.scope || countedInWhole) change(id).add(amount);
    });
  };
  add(before.owners, before.amount.refund());
  add(after.owners, after.amount);
}

Result<void> OwnerLedger::judge() {
  for (auto& [id, quota] : changed_) {
    quota.settle(ctx_.timeNs(), ctx_.command().getRules());
    if (!enforced_ || ctx_.command().hasBatched()) continue;
    QuotaAccount before = table_.of(id), after = quota;
    // If the owner receives a file without a name, all such files must fit: they may be linked.
    // The file that a rename replaces also loses its name, but the owner had it before.
    if (after.unlinkedBytes > before.unlinkedBytes && !ctx_.command().getMutation().isRename())
      before.unlinkedBytes = after.unlinkedBytes = 0;
    // Earlier checks have ignored a removed file that is still open, so its restore is growth.
    if (ctx_.command().getMutation().isTrashRestore())
      before.bytes.used -= std::exchange(before.unlinkedBytes, 0);
    if (after.grewPastLimit(before, ctx_.timeNs())) return fail(quotaError(id));
  }
  return {};
}

void OwnerLedger::finish() {
  for (const auto& [id, quota] : changed_) table_.set(quota);
  table_.setUncounted(uncounted_);
  if (!ctx_.counters().ownerQuotas) table_.deactivate();
}

}  // namespace cairn::mds
