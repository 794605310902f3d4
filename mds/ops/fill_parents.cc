// Records the parents of files that an older release has stored without them. This does not count
// as a change: no version is kept, and times stay. The leader repeats the command from the first
// dentry to the last.
//
// A command may be repeated, so it counts only the names that it reads itself. If a file has two
// names in one directory, and no command reads both, its list stays incomplete.
//
// Errors: kInvalid (limit 0).
#include <algorithm>
#include <map>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/ops/parents.h"

namespace cairn::mds::ops {

Result<void> fillParents(OpContext& ctx, schema::FillParents::Reader args) {
  const size_t limit = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (limit == 0) return fail(Errc::kInvalid);
  auto named = ctx.state().dentriesBehind(InodeId(args.getDir()), args.getCookie(), limit);
  TRY(named);
  std::map<std::pair<InodeId, InodeId>, int> names;  // by file and directory
  for (const auto& [in, entry] : *named) {
    auto found = ctx.storedInode(entry.ino);
    TRY(found);
    if (*found == nullptr || (*found)->knowsAllParents()) continue;
    Inode& file = **found;
    if (file.nlink == 1) {
      TRY(setOnlyParent(ctx, file, in));
      ctx.store(file);
    } else if (recordsLinkDirs(ctx) && file.linkDirs.size() < Inode::kMaxLinkDirs &&
               ++names[{file.ino, in}] > std::ranges::count(file.linkDirs, in)) {
      addParent(ctx, file, in);
      ctx.store(file);
    }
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
