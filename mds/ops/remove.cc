// unlink and rmdir.
//
// Errors: kNotFound, kIsDirectory (unlink of a directory), kNotDirectory (rmdir of something else),
// kNotEmpty, kBusy (Remove.only, Remove.expired), and those of a directory and a name (make.cc).
#include "mds/expiry/ops.h"
#include "mds/ops/ops.h"
#include "mds/ops/unlink.h"

namespace cairn::mds::ops {

Result<void> remove(OpContext& ctx, schema::Remove::Reader args) {
  const auto name = nameOf(args.getName());
  TRY(checkName(name));
  auto parent = ctx.directory(InodeId(args.getParent()));
  TRY(parent);
  auto found = ctx.child(**parent, name);
  TRY(found);
  if (*found == nullptr) return fail(Errc::kNotFound);
  Inode& victim = **found;
  TRY(checkVictim(victim, args.getOnly()));
  TRY(checkAsBatched(ctx, nullptr, &victim));
  if (args.getExpired()) TRY(checkExpired(ctx, **parent, victim));
  TRY(checkRemovable(ctx, **parent, victim));
  if (args.getDirectory()) {
    if (!victim.isDirectory()) return fail(Errc::kNotDirectory);
    if (victim.size != 0 || ctx.state().snapshots.shownOf(victim.ino)) return fail(Errc::kNotEmpty);
  } else if (victim.isDirectory()) {
    return fail(Errc::kIsDirectory);
  }
  ctx.detach(**parent, name, victim);
  ctx.modified(**parent);
  return dropName(ctx, **parent, name, victim, args.getKeep());
}

}  // namespace cairn::mds::ops
