// Records the parent directory in files that have one name but were created before parents were
// stored. This does not count as a change: no version is kept, and times stay. The leader repeats
// the command from the first dentry to the last.
//
// Errors: kInvalid (limit 0).
#include <algorithm>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> fillParents(OpContext& ctx, schema::FillParents::Reader args) {
  const size_t limit = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (limit == 0) return fail(Errc::kInvalid);
  auto named = ctx.state().dentriesBehind(InodeId(args.getDir()), args.getCookie(), limit);
  TRY(named);
  for (const auto& [in, entry] : *named) {
    auto found = ctx.storedInode(entry.ino);
    TRY(found);
    if (*found == nullptr || (*found)->isDirectory() || (*found)->nlink != 1 || (*found)->parent)
      continue;
    (*found)->parent = in;
    ctx.store(**found);
  }
  auto reply = ctx.reply().initReaddir();
  if (named->empty()) {
    ctx.setParentsFilled();
    return {};
  }
  auto last = reply.initEntries(1)[0];
  last.setIno(named->back().first.value);
  last.setCookie(named->back().second.cookie);
  return {};
}

}  // namespace cairn::mds::ops
