#include "mds/quota/ledger.h"

#include <algorithm>
#include <ranges>

#include "mds/ops/context.h"

namespace cairn::mds {

bool QuotaLedger::active() const {
  return !table_.all().empty() || !table_.queue().empty() || !changed_.empty();
}

const Quota* QuotaLedger::find(InodeId dir) const {
  const auto it = changed_.find(dir);
  return it != changed_.end() ? &it->second : table_.find(dir);
}

bool QuotaLedger::hasQuota(InodeId dir) const {
  const Quota* quota = find(dir);
  return quota != nullptr && !quota->removed;
}

bool QuotaLedger::isScope(InodeId dir) const {
  const Quota* quota = find(dir);
  return quota != nullptr && quota->isScope;
}

Quota& QuotaLedger::change(InodeId dir) {
  const Quota* stored = table_.find(dir);
  Quota& quota = changed_.try_emplace(dir, stored != nullptr ? *stored : Quota()).first->second;
  quota.dir = dir;
  return quota;
}

Result<Inode*> QuotaLedger::existing(InodeId ino) {
  auto inode = ctx_.storedInode(ino);
  if (inode && *inode == nullptr)
    return fail(Errc::kCorrupt,
                "inode " + std::to_string(ino.value) + " is part of the tree, but has no record");
  return inode;
}

// ---- Creating and removing quotas ----

const QuotaAccount* QuotaLedger::defaultIn(InodeId dir) const {
  const Quota* quota = find(dir);
  return quota != nullptr && quota->subdirs ? &*quota->subdirs : nullptr;
}

Result<Quota*> QuotaLedger::ensure(Inode& dir) {
  if (hasQuota(dir.ino)) return &change(dir.ino);
  TRY(placeFromRoot(dir));
  Quota& quota = change(dir.ino);
  quota.removed = quota.ownLimits = false;
  nest(quota, dir.quota);
  enqueue(dir);
  return &quota;
}

void QuotaLedger::remove(const Inode& dir) {
  Quota& quota = change(dir.ino);
  quota.removed = quota.ownLimits = true;  // as older releases store it
  quota.subdirs.reset();
  quota.isScope = false;
  quota.takeLimits({});
  enqueue(dir);
}

// Gives a directory without its own limits the default `given`, which may be null. Removes its
// quota if that has no purpose left.
Result<void> QuotaLedger::follow(Inode& dir, const QuotaAccount* given) {
  if (hasQuota(dir.ino) && find(dir.ino)->ownLimits) return {};
  if (given == nullptr && defaultIn(dir.ino) == nullptr && !isScope(dir.ino)) {
    if (hasQuota(dir.ino)) remove(dir);
    return {};
  }
  const QuotaAccount limits = given != nullptr ? *given : QuotaAccount();
  auto quota = ensure(dir);
  TRY(quota);
  if ((*quota)->graceSec != limits.graceSec) (*quota)->restartGrace();
  (*quota)->takeLimits(limits);
  return {};
}

// For a directory that has lost limits. Whether it takes a default depends on its name, which only
// a recount of the parent finds.
Result<void> QuotaLedger::reconsider(Inode& dir) {
  if (dir.ino == kRootInode || defaultIn(dir.parent) == nullptr) return follow(dir, nullptr);
  queued_[dir.parent] = 0;
  return {};
}

Result<QuotaAccount*> QuotaLedger::ownLimits(Inode& dir) {
  auto quota = ensure(dir);
  TRY(quota);
  (*quota)->ownLimits = true;
  return *quota;
}

Result<QuotaAccount*> QuotaLedger::subdirLimits(Inode& dir) {
  if (defaultIn(dir.ino) == nullptr && dir.nlink - 2 > kMaxSubdirs)
    return fail(Errc::kTooManyLinks, "a default serves at most " + std::to_string(kMaxSubdirs) +
                                         " subdirectories; spread them over several directories");
  auto quota = ensure(dir);
  TRY(quota);
  enqueue(dir);
  auto& limits = (*quota)->subdirs;
  return limits ? &*limits : &limits.emplace();
}

Result<void> QuotaLedger::dropOwnLimits(Inode& dir) {
  if (!hasQuota(dir.ino))
    return fail(Errc::kNotFound, "the directory has no quota of its own; see: cairn quota ls");
  if (!find(dir.ino)->ownLimits && isScope(dir.ino))
    return fail(Errc::kNotFound,
                "the directory has no quota of its own; to remove the quota of a user or a group "
                "in it, add --user, --group, --default-user or --default-group");
  if (!find(dir.ino)->ownLimits)
    return fail(Errc::kNotFound, defaultIn(dir.ino) != nullptr
                                     ? "the directory has no quota of its own; to remove the "
                                       "default for its subdirectories, add --subdirs"
                                     : "the directory has no quota of its own, but the default of "
                                       "its parent; to exempt it, set its limits to 'none'");
  change(dir.ino).ownLimits = false;
  return reconsider(dir);
}

Result<void> QuotaLedger::dropSubdirLimits(Inode& dir) {
  if (defaultIn(dir.ino) == nullptr)
    return fail(Errc::kNotFound,
                "the directory has no default for its subdirectories; see: cairn quota ls");
  change(dir.ino).subdirs.reset();
  enqueue(dir);
  return reconsider(dir);
}

Result<void> QuotaLedger::setScope(Inode& dir, bool on) {
  if (isScope(dir.ino) == on) return {};
  auto quota = ensure(dir);
  TRY(quota);
  (*quota)->isScope = on;
  enqueue(dir);
  return on ? Result<void>{} : reconsider(dir);
}

// ---- Names ----

Result<void> QuotaLedger::attached(const Inode& dir, std::string_view name, const Inode& child) {
  if (!active()) return {};
  renamed_.push_back(child.ino);
  if (child.isDirectory() && defaultIn(dir.ino) != nullptr && takesDefault(name)) {
    if (dir.nlink - 2 >= kMaxSubdirs && !ctx_.command().hasBatched())
      return fail(Errc::kTooManyLinks);
    underDefault_.insert(child.ino);
  }
  if (child.isDirectory() || child.nlink == 1) return {};
  if (inside(dir)) table_.putLink(child.ino, dir.ino, name);
  if (!child.parent) return {};
  // This is the file's second name. The inode records only the directory of the first one.
  auto first = existing(child.parent);
  TRY(first);
  if (inside(**first)) table_.putLink(child.ino, child.parent, "");
  return {};
}

Result<void> QuotaLedger::detached(const Inode& dir, std::string_view name, const Inode& child) {
  if (!active()) return {};
  renamed_.push_back(child.ino);
  return child.parent ? Result<void>{} : table_.eraseLink(child.ino, dir.ino, name);
}

// ---- Recounting ----

// Sets the inode's quota and scope from its directory. Requires: the inode has a name.
Result<void> QuotaLedger::place(Inode& inode) {
  const auto home = inode.parent ? inode.parent : table_.firstLink(inode.ino);
  TRY(home);
  InodeId quota, scope;
  if (*home) {
    auto dir = existing(*home);
    TRY(dir);
    quota = inside(**dir);
    scope = scopeInside(**dir);
  }
  if (quota != inode.quota && hasQuota(inode.ino)) return placeFromRoot(inode);
  assign(inode, quota, scope);
  return {};
}

// Sets the quota of `dir` and of all directories above it. During a recount their quotas can be out
// of date, and relying on them could nest a quota in itself.
Result<void> QuotaLedger::placeFromRoot(Inode& dir) {
  std::vector<Inode*> path{&dir};
  while (path.back()->ino != kRootInode) {
    auto parent = existing(path.back()->parent);
    TRY(parent);
    path.push_back(*parent);
  }
  for (size_t i = path.size() - 1; i > 0; --i)
    assign(*path[i - 1], inside(*path[i]), scopeInside(*path[i]));
  return {};
}

void QuotaLedger::assign(Inode& inode, InodeId quota, InodeId scope) {
  if (inode.quota == quota && inode.scope == scope) return;
  if (inode.isRegular() && (!inode.quota || (scope && !inode.scope))) covered_.push_back(inode.ino);
  const auto passedDown = std::pair{inside(inode), scopeInside(inode)};
  inode.quota = quota;
  inode.scope = scope;
  ctx_.store(inode);
  if (hasQuota(inode.ino)) nest(change(inode.ino), quota);
  if (inode.isDirectory() && passedDown != std::pair{inside(inode), scopeInside(inode)})
    enqueue(inode);
}

void QuotaLedger::nest(Quota& quota, InodeId outer) {
  const Charge before = quota.usage(quota.outer);
  quota.outer = outer;
  transfer(before, quota.usage(outer));
}

void QuotaLedger::enqueue(const Inode& dir) {
  if (dir.size != 0) queued_[dir.ino] = 0;
}

// Returns the number of entries that were read. Queues the directory again if more may follow.
Result<size_t> QuotaLedger::recountEntries(InodeId ino, uint64_t cookie, size_t limit) {
  auto found = ctx_.storedInode(ino);
  TRY(found);
  if (*found == nullptr) return 0;  // removed since it was queued
  const Inode& dir = **found;
  limit = std::min<size_t>(limit, dir.size + 1);
  auto entries = ctx_.state().dentriesBehind(ino, cookie, limit);
  TRY(entries);
  std::erase_if(*entries, [&](const auto& entry) { return entry.first != ino; });
  if (entries->size() >= limit) queued_[ino] = entries->back().second.cookie;
  for (const Dentry& entry : *entries | std::views::values) {
    auto child = existing(entry.ino);
    TRY(child);
    if (!(*child)->parent) {
      TRY(table_.eraseLink(entry.ino, ino, entry.name));
      if (inside(dir)) table_.putLink(entry.ino, ino, entry.name);
    }
    TRY(place(**child));
    if ((*child)->isDirectory())
      TRY(follow(**child, takesDefault(entry.name) ? defaultIn(ino) : nullptr));
  }
  return entries->size();
}

Result<void> QuotaLedger::recount() {
  for (InodeId ino : renamed_) {
    auto inode = ctx_.storedInode(ino);
    TRY(inode);
    if (*inode == nullptr || (*inode)->nlink == 0) continue;
    TRY(place(**inode));
    if ((*inode)->isDirectory())
      TRY(follow(**inode, underDefault_.contains(ino) ? defaultIn((*inode)->parent) : nullptr));
  }
  // The newest directory comes first. That is roughly depth first, which keeps the queue short.
  auto older = table_.queue().rbegin();
  for (size_t done = 0; done < kEntriesAtOnce;) {
    for (; resumes_ && queued_.empty() && older != table_.queue().rend(); ++older)
      if (!taken_.contains(older->first)) queued_.insert(*older);
    if (queued_.empty()) break;
    const auto next = queued_.extract(std::prev(queued_.end()));
    taken_.insert(next.key());
    auto read = recountEntries(next.key(), next.mapped(), kEntriesAtOnce - done);
    TRY(read);
    done += std::max<size_t>(*read, 1);
  }
  return {};
}

// ---- Usage and limits ----

void QuotaLedger::transfer(const Charge& before, const Charge& after) {
  if (before == after) return;
  for (const Charge& charge : {before.refund(), after}) {
    for (InodeId at = charge.quota; at;) {
      Quota& quota = change(at);
      quota.add(charge);
      at = quota.outer;
    }
  }
}

Result<void> QuotaLedger::judge() {
  const int64_t now = ctx_.timeNs();
  for (auto& [dir, quota] : changed_) quota.settle(now, ctx_.command().getRules());
  if (ctx_.command().hasBatched()) return {};  // the client has already reported success
  for (const Inode* dir : enforced_) {
    for (const Quota* quota = find(inside(*dir)); quota != nullptr; quota = find(quota->outer)) {
      const Quota* before = table_.find(quota->dir);
      if (quota->grewPastLimit(before != nullptr ? *before : Quota(), now))
        return fail(Errc::kQuota, "the directory's quota is used up; see: cairn quota ls");
    }
  }
  return {};
}

void QuotaLedger::finish() {
  for (const auto& [dir, quota] : changed_) table_.set(quota);
  for (InodeId dir : taken_) table_.setQueued(dir, std::nullopt);
  for (const auto& [dir, cookie] : queued_) table_.setQueued(dir, cookie);
  if (table_.onCovered) std::ranges::for_each(covered_, std::ref(table_.onCovered));
}

}  // namespace cairn::mds
