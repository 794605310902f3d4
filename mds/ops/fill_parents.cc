// Files that were made before they knew their directory learn it, if they have one name: an entry
// names it. That is no change of them: no version is kept, and times stay. The leader repeats it
// from the first entry to the last.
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
