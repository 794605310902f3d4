// Adds a directory to the list of read-only ones, or removes it (mds/readonly/README.md).
//
// Errors: kStale, kNotDirectory, kNotFound (the directory was removed).
#include "mds/expiry/ops.h"
#include "mds/expiry/rules.h"
#include "mds/ops/ops.h"
#include "mds/readonly/records.h"

namespace cairn::mds::ops {

Result<void> readOnlySet(OpContext& ctx, schema::ReadOnlyChange::Reader args) {
  const InodeId dir(args.getDir());
  TRY(ctx.directory(dir));
  return ReadOnlyRecords(ctx.state()).add(dir, ctx.timeNs());
}

// While expiry was suspended, the use of files was not recorded. So their periods begin again.
Result<void> readOnlyUnset(OpContext& ctx, schema::ReadOnlyChange::Reader args) {
  const InodeId dir(args.getDir());
  auto top = ctx.directory(dir);
  TRY(top);
  ReadOnlyRecords records(ctx.state());
  auto listed = records.contains(dir);
  TRY(listed);
  if (!*listed) return {};
  TRY(records.remove(dir));
  auto ruled = ExpiryRules(ctx.state()).directories();
  TRY(ruled);
  for (InodeId ino : *ruled) {
    auto other = ctx.inode(ino);
    TRY(other);
    if ((*other)->nlink == 0) continue;
    auto below = ctx.isBelow(**other, **top);
    if (!below && below.error().code == Errc::kTooManyLinks) continue;  // too deep to expire
    TRY(below);
    if (*below) TRY(restartExpiryBelow(ctx, ino));
  }
  return restartExpiryBelow(ctx, dir);
}

}  // namespace cairn::mds::ops
