// Records the parents of files that an older release has stored without them. This does not count
// as a change: no version is kept, and times stay. The leader repeats the command from the first
// dentry to the last (mds/server/parent_fill.h).
//
// Names can change between two commands, and a new leader starts over. So a command counts only the
// names that it reads itself, and does not add to the count of an earlier command.
//
// Errors: kInvalid (limit 0).
#include <algorithm>
#include <map>
#include <set>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"
#include "mds/ops/parents.h"

namespace cairn::mds::ops {
namespace {

class ParentFiller {
 public:
  explicit ParentFiller(OpContext& ctx) : ctx_(ctx) {}

  // Returns true if the file has further names, which would all fit into its list.
  Result<bool> note(InodeId dir, const Dentry& entry) {
    auto found = ctx_.storedInode(entry.ino);
    TRY(found);
    if (*found == nullptr || (*found)->knowsAllParents()) return false;
    Inode& file = **found;
    if (file.nlink == 1) {
      ctx_.store(file);
      TRY(setOnlyParent(ctx_, file, dir));
      return false;
    }
    if (!recordsLinkDirs(ctx_) || file.linkDirs.size() == Inode::kMaxLinkDirs) return false;
    auto& names = names_[{file.ino, dir}];
    names.insert(entry.name);
    if (std::ssize(names) > std::ranges::count(file.linkDirs, dir)) {
      addParent(ctx_, file, dir);
      ctx_.store(file);
    }
    return !file.knowsAllParents() && file.nlink <= Inode::kMaxLinkDirs;
  }

 private:
  OpContext& ctx_;
  std::map<std::pair<InodeId, InodeId>, std::set<std::string>> names_;  // by file and directory
};

}  // namespace

Result<void> fillParents(OpContext& ctx, schema::FillParents::Reader args) {
  const size_t limit = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (limit == 0) return fail(Errc::kInvalid);
  ParentFiller filler(ctx);
  for (uint64_t cookie : args.getEarlier()) {
    auto earlier = ctx.state().dentriesBehind(InodeId(args.getDir()), cookie - 1, 1);
    TRY(earlier);
    for (const auto& [dir, entry] : *earlier) TRY(filler.note(dir, entry));
  }
  auto page = ctx.state().dentriesBehind(InodeId(args.getDir()), args.getCookie(), limit);
  TRY(page);
  auto reply = ctx.reply().initReaddir();
  if (page->empty()) {
    ctx.setParentsFilled();
    return {};
  }
  const InodeId lastDir = page->back().first;
  std::vector<std::pair<InodeId, uint64_t>> rows{{lastDir, page->back().second.cookie}};
  for (const auto& [dir, entry] : *page) {
    auto unfinished = filler.note(dir, entry);
    TRY(unfinished);
    if (*unfinished && dir == lastDir) rows.emplace_back(entry.ino, entry.cookie);
  }
  auto entries = reply.initEntries(static_cast<uint32_t>(rows.size()));
  for (uint32_t i = 0; i < entries.size(); ++i) {
    entries[i].setIno(rows[i].first.value);
    entries[i].setCookie(rows[i].second);
  }
  return {};
}

}  // namespace cairn::mds::ops
