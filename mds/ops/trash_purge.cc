// Removes entries from the trash for good. Entries that have left the trash already are skipped.
//
// Errors of trashPurge: kNotFound (see TrashTable::checkReach), kPermission (another user's file).
#include "mds/ops/ops.h"
#include "mds/trash/entries.h"

namespace cairn::mds::ops {
namespace {

Result<void> purgeAs(OpContext& ctx, uint32_t user, const std::vector<TrashRef>& refs) {
  std::vector<uint64_t> purged;
  for (const TrashRef& ref : refs) {
    auto entry = ctx.state().trash.entry(ref);
    if (!entry && entry.error().code == Errc::kNotFound) continue;
    TRY(entry);
    auto inode = inodeOfTrash(ctx, entry->ino);
    TRY(inode);
    if (user != 0 && user != (*inode)->uid) return fail(Errc::kPermission);
    purged.push_back(entry->ino.value);
    TRY(purgeFromTrash(ctx, std::move(*entry), **inode));
  }
  ctx.reply().setPurged(kj::arrayPtr(purged.data(), purged.size()));
  return {};
}

}  // namespace

Result<void> trashPurge(OpContext& ctx, schema::TrashPurge::Reader args) {
  const InodeId dir(args.getDir());
  const uint32_t user = ctx.command().getCaller().getUid();
  TRY(ctx.state().trash.checkReach(InodeId(args.getVia()), dir, user));
  std::vector<TrashRef> refs;
  for (uint64_t id : args.getIds()) refs.push_back({dir, id});
  return purgeAs(ctx, user, refs);
}

Result<void> trashExpire(OpContext& ctx, capnp::List<schema::TrashRef>::Reader args) {
  std::vector<TrashRef> refs;
  for (auto ref : args) refs.push_back({InodeId(ref.getDir()), ref.getId()});
  return purgeAs(ctx, 0, refs);
}

}  // namespace cairn::mds::ops
