#include "mds/ops/unlink.h"

#include <algorithm>
#include <limits>

#include "mds/expiry/rules.h"
#include "mds/ops/chunk_map.h"
#include "mds/ops/parents.h"
#include "mds/ops/xattrs.h"
#include "mds/readonly/records.h"
#include "mds/state/dir_settings.h"
#include "mds/tiering/ops.h"
#include "mds/trash/entries.h"
#include "mds/worm/records.h"

namespace cairn::mds::ops {
namespace {

// The leader listed the holders before the command was ordered: a session may have ended since.
std::vector<SessionId> holders(OpContext& ctx, bool alsoOwn) {
  std::vector<SessionId> out;
  if (alsoOwn) out.push_back(ctx.session());
  for (uint64_t id : ctx.command().getOpenBy())
    if (ctx.state().sessions.contains(SessionId(id))) out.emplace_back(id);
  std::ranges::sort(out);
  auto repeated = std::ranges::unique(out);
  out.erase(repeated.begin(), repeated.end());
  return out;
}

Result<void> freeXattrs(OpContext& ctx, Inode& inode, size_t& budget) {
  if (inode.xattrCount == 0 || budget == 0) return {};
  auto names = ctx.state().xattrNames(inode.ino, budget);
  TRY(names);
  for (const auto& name : *names) {
    TRY(preserveXattr(ctx, inode, name));
    ctx.state().eraseXattr(inode.ino, name);
    inode.xattrListBytes -= static_cast<uint32_t>(name.size() + 1);
  }
  inode.xattrCount -= static_cast<uint32_t>(names->size());
  budget -= names->size();
  ctx.touch(inode);
  return {};
}

Result<void> preserveSettings(OpContext& ctx, const Inode& dir) {
  constexpr uint32_t kSinceRules = 35;
  const uint64_t newest = ctx.snapshotOf(dir.ino);
  if (newest == 0 || ctx.command().getRules() < kSinceRules) return {};
  return keepLastSettings(ctx.state(), ctx.versions(), dir.ino, newest);
}

}  // namespace

void addName(OpContext& ctx, Inode& dir, std::string_view name, Inode& inode) {
  if (inode.condemned.empty())
    ctx.dropOrphan(inode.ino);
  else
    ctx.setOrphan(inode.ino, {});  // there is still something to free
  inode.nlink += inode.isDirectory() ? 2 : 1;
  ctx.attach(dir, name, inode);
  ctx.quotas().enforce(dir);
  ctx.owners().enforce();
}

Result<void> checkVictim(const Inode& victim, schema::Victim::Reader expected) {
  if (expected.getIno() == 0 ||
      (victim.ino.value == expected.getIno() && victim.size == expected.getSize() &&
       victim.mtimeNs == expected.getMtimeNs()))
    return {};
  return fail(Errc::kBusy, "the file was changed meanwhile; repeat the request");
}

Result<void> checkAsBatched(const OpContext& ctx, const Inode* moved, const Inode* victim) {
  if (!ctx.command().hasBatched()) return {};
  const auto numberOf = [](const Inode* inode) { return inode != nullptr ? inode->ino.value : 0; };
  const auto expected = ctx.command().getBatched();
  if (numberOf(moved) == expected.getIno() && numberOf(victim) == expected.getVictim()) return {};
  return fail(Errc::kBusy, "the name refers to another inode than the batch expects");
}

Result<void> checkRemovable(const OpContext& ctx, const Inode& dir, const Inode& victim) {
  TRY(dir.protection.allowsChanging());
  return victim.protection.allowsRemoving(ctx.timeNs());
}

Result<void> dropName(OpContext& ctx, Inode& dir, std::string_view name, Inode& victim, bool keep) {
  ctx.changed(victim);
  TRY(trashName(ctx, dir, name, victim));
  victim.nlink = victim.isDirectory() ? 0 : victim.nlink - 1;
  if (victim.nlink == 1 && !victim.linkDirs.empty())
    return setOnlyParent(ctx, victim, victim.linkDirs.front());
  if (victim.nlink != 0) return {};
  if (victim.isDirectory()) TRY(preserveSettings(ctx, victim));
  if (ctx.quotas().isScope(victim.ino)) ctx.owners().removeAll(victim.ino);
  if (ctx.quotas().hasQuota(victim.ino)) ctx.quotas().remove(victim);
  const bool kept = keep && !victim.isRegular() && ctx.state().sessions.contains(ctx.session());
  if (kept) ctx.reply().setKept(victim.ino.value);
  auto heldBy = holders(ctx, kept);
  if (heldBy.empty()) return release(ctx, victim);
  ctx.setOrphan(victim.ino, std::move(heldBy));
  return {};
}

Result<void> release(OpContext& ctx, Inode& inode) {
  if (inode.trashNames != 0) {
    if (inode.condemned.empty()) return retire(ctx, inode);
  } else if (inode.chunkCount <= kMaxFreedAtOnce && inode.xattrCount <= kMaxFreedAtOnce) {
    size_t budget = 2 * kMaxFreedAtOnce;
    if (inode.chunkCount == 1) {
      // Most files are small: use one get instead of an iterator.
      auto only = ctx.state().chunk(inode.ino, 0);
      TRY(only);
      if (*only)
        discard(ctx, inode,
                {.index = 0,
                 .id = (*only)->id,
                 .pool = (*only)->pool,
                 .written = (*only)->written,
                 .spare = (*only)->spare,
                 .first = (*only)->first});
    }
    TRY(freeContents(ctx, inode, budget));
    ctx.dropOrphan(inode.ino);
    return {};
  }
  ctx.setOrphan(inode.ino, {});
  return {};
}

Result<void> freeContents(OpContext& ctx, Inode& inode, size_t& budget) {
  if (inode.chunkCount != 0) {
    // Condemn all chunks. The first step's `from` records the progress of earlier calls.
    constexpr uint64_t kAll = std::numeric_limits<uint64_t>::max();
    if (inode.condemned.size() != 1 || inode.condemned[0].below != kAll)
      inode.condemned = {{0, kAll}};
    TRY(discardCondemned(ctx, inode, budget));
  }
  TRY(freeXattrs(ctx, inode, budget));
  if (inode.chunkCount != 0 || inode.xattrCount != 0) return {};
  ctx.dropInode(inode);
  if (inode.isDirectory()) {
    ctx.changeBin(inode.ino).setting = TrashBin::Setting::kUnset;
    TRY(ctx.state().trash.eraseLoss(inode.ino));
    TRY(ReadOnlyRecords(ctx.state()).remove(inode.ino));
  }
  TRY(ExpiryRules(ctx.state()).drop(inode));
  if (inode.worm == inode.ino) WormRecords(ctx.state()).eraseRule(inode.ino);
  return dropPolicy(ctx, inode.ino);
}

}  // namespace cairn::mds::ops
