#include "mds/quota/verify.h"

#include <set>

#include "mds/quota/owner_ledger.h"
#include "mds/state/keys.h"

namespace cairn::mds {
namespace {

using InodesByNumber = std::map<InodeId, Inode>;

std::unexpected<Error> quotaFault(InodeId ino, const char* what) {
  return fail(Errc::kCorrupt, "inode " + std::to_string(ino.value) + " " + what);
}

Result<void> verifyUsage(const QuotaTable& table, const InodesByNumber& inodes) {
  std::map<InodeId, QuotaAccount> sums;
  for (const auto& [ino, inode] : inodes) {
    const Charge charge = Charge::of(inode);
    size_t depth = 0;
    for (InodeId at = inode.quota; at; at = table.find(at)->outer) {
      if (table.find(at) == nullptr) return quotaFault(ino, "is charged to a missing quota");
      if (++depth > table.all().size()) return quotaFault(at, "has a quota that contains itself");
      sums[at].add(charge);
    }
  }
  for (const auto& [dir, quota] : table.all()) {
    if (sums[dir].usage() != quota.usage())
      return quotaFault(dir, "has a quota with a wrong usage");
    if (!quota.removed && (!inodes.contains(dir) || inodes.at(dir).quota != quota.outer))
      return quotaFault(dir, "has a quota that is nested in the wrong one");
  }
  return {};
}

// Requires: no recount is in progress.
Result<void> verifyDefault(State& state, const Inode& dir, std::string_view name) {
  const Quota* parent = state.quotas.find(dir.parent);
  const bool exempt = parent == nullptr || !parent->subdirs || !takesDefault(name);
  const Quota* quota = state.quotas.find(dir.ino);
  if (quota == nullptr || quota->removed)
    return exempt ? Result<void>() : quotaFault(dir.ino, "lacks the default quota");
  if (quota->ownLimits) return {};
  if (exempt && !quota->subdirs && !quota->isScope)
    return quotaFault(dir.ino, "has a quota without a purpose");
  Quota following = *quota;
  following.takeLimits(exempt ? QuotaAccount() : *parent->subdirs);
  if (following != *quota) return quotaFault(dir.ino, "has limits that differ from the default");
  return {};
}

// Requires: no recount is in progress.
Result<void> verifyPlaces(State& state, InodesByNumber& inodes) {
  std::map<InodeId, const Inode*> homes;  // the directory that decides an inode's charge
  std::map<std::pair<InodeId, InodeId>, int64_t> unindexed;  // names, by file and directory
  auto entries = state.dentriesBehind({}, 0, SIZE_MAX);
  TRY(entries);
  for (const auto& [dir, entry] : *entries) {
    const InodeId quota = state.quotas.inside(inodes[dir]);
    const Inode*& home = homes[entry.ino];
    if (home == nullptr || !state.quotas.inside(*home)) home = &inodes[dir];
    if (quota && !inodes[entry.ino].parent) ++unindexed[{entry.ino, dir}];
    if (inodes[entry.ino].isDirectory()) TRY(verifyDefault(state, inodes[entry.ino], entry.name));
  }
  TRY(eachRecord(state.txn, keys::quotaLinks(), [&](std::string_view key, std::string_view) {
    --unindexed[{InodeId(keys::be64(key, 2)), InodeId(keys::be64(key, 10))}];
    return Result<void>{};
  }));
  for (const auto& [ino, home] : homes) {
    if (inodes[ino].quota != state.quotas.inside(*home))
      return quotaFault(ino, "is charged to the wrong quota");
    if (inodes[ino].scope != state.quotas.scopeInside(*home))
      return quotaFault(ino, "is charged in the wrong scope");
  }
  for (const auto& [link, count] : unindexed)
    if (count != 0) return quotaFault(link.first, "has wrong names in the quotas' link index");
  return {};
}

Result<void> verifyOwners(State& state, const InodesByNumber& inodes) {
  OwnerTable stored(state.txn);
  TRY(stored.load());
  if (stored.all() != state.owners.all() || stored.uncounted() != state.owners.uncounted())
    return fail(Errc::kCorrupt,
                "the stored quotas of users and groups differ from those in memory");
  if (stored.active() != state.counters.ownerQuotas)
    return fail(Errc::kCorrupt, "the flag for quotas of users and groups contradicts the records");
  std::map<OwnerQuotaId, QuotaAccount> sums;
  std::set<InodeId> scopes, limited;
  for (const auto& [dir, quota] : state.quotas.all())
    if (quota.isScope) scopes.insert(dir);
  for (const auto& [id, quota] : stored.all()) {
    sums[id] = {};
    if (id.scope && quota.ownLimits) limited.insert(id.scope);
  }
  if (scopes != limited)
    return fail(Errc::kCorrupt,
                "the scopes differ from the directories in which owners have limits");
  for (const auto& [ino, inode] : inodes) {
    const bool countedInWhole = stored.active() && !stored.uncounted().contains(ino);
    const OwnerCharge charge(ownersOf(inode), Charge::of(inode), state.orphans.contains(ino));
    charge.owners.each([&](OwnerQuotaId id) {
      if (id.scope || countedInWhole) sums[id].add(charge.amount);
    });
  }
  for (const auto& [id, sum] : sums) {
    const OwnerQuota quota = stored.of(id);
    const std::string name =
        id.owner.text() + (id.scope ? " in directory " + std::to_string(id.scope.value) : "");
    if (sum.usage() != quota.usage())
      return fail(Errc::kCorrupt, name + " has a quota with a wrong usage");
    OwnerQuota following = quota;
    following.takeLimits(id.owner.isRoot() ? OwnerQuota() : stored.of(id.defaults()));
    if (!quota.ownLimits && quota != following)
      return fail(Errc::kCorrupt, name + " has limits that differ from the default");
  }
  return {};
}

}  // namespace

Result<void> verifyQuotas(State& state) {
  QuotaTable stored(state.txn);
  TRY(stored.load());
  if (stored.all() != state.quotas.all() || stored.queue() != state.quotas.queue())
    return fail(Errc::kCorrupt, "the stored quotas differ from those in memory");
  InodesByNumber inodes;
  TRY(eachRecord(state.txn, std::string(1, keys::kInode),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto inode = decodeInode(key, value);
                   TRY(inode);
                   inodes[inode->ino] = *inode;
                   return {};
                 }));
  TRY(verifyUsage(stored, inodes));
  TRY(verifyOwners(state, inodes));
  return stored.queue().empty() ? verifyPlaces(state, inodes) : Result<void>{};
}

}  // namespace cairn::mds
