#include "mds/totals/count.h"

#include <dirent.h>

#include "mds/state/keys.h"

namespace cairn::mds {

Result<std::optional<TreeSums>> TreeCount::advance(size_t entries) {
  if (path_.empty()) TRY(enter(top_));
  for (size_t done = 0; done < entries && !result_; ++done) {
    Visit& visit = path_.back();
    if (visit.cookie) {
      const auto listed = list(visit, entries);
      TRY(listed);
      done += *listed;
    } else if (visit.entered < visit.level.subdirectories.size()) {
      TRY(enter(visit.level.subdirectories[visit.entered++]));
    } else {
      leave();
    }
  }
  return result_;
}

Result<void> TreeCount::enter(InodeId dir) {
  const auto known = memo_.find(dir);
  if (known && known->tree) {
    deliver(*known->tree, true);
  } else if (known && known->level) {
    path_.push_back({dir, known, *known->level});
  } else if (const auto inode = state_.inode(dir)) {
    path_.push_back(
        {dir, known ? known : memo_.follow(*inode), {TreeSums::of(*inode), {}}, kCookieDotDot});
  } else {
    if (inode.error().code != Errc::kStale) return fail(inode.error());
    deliver({}, false);  // removed since its parent was listed
  }
  return {};
}

// Returns the number of entries that it has read.
Result<size_t> TreeCount::list(Visit& visit, size_t entries) {
  auto page = state_.readdir(visit.dir, *visit.cookie, entries);
  if (!page && page.error().code == Errc::kStale) page.emplace();  // removed meanwhile
  TRY(page);
  if (visit.remembered->levelChanged >= epoch_) visit.lasting = false;
  for (const Dentry& entry : *page) {
    visit.cookie = entry.cookie;
    if (entry.type == DT_DIR) {
      visit.level.subdirectories.push_back(entry.ino);
      continue;
    }
    const auto file = state_.inode(entry.ino);
    TRY(file);
    visit.level.sums.add(TreeSums::of(*file));
    if (visit.lasting && file->parent != visit.dir)
      visit.lasting = memo_.noteLink(entry.ino, visit.dir);
  }
  if (page->empty()) {
    visit.cookie.reset();
    if (visit.lasting) visit.remembered->level = visit.level;
  }
  return page->size();
}

void TreeCount::leave() {
  const Visit visit = std::move(path_.back());
  path_.pop_back();
  TreeSums sums = visit.level.sums;
  sums.add(visit.below);
  const bool lasting = visit.lasting && visit.remembered->treeChanged < epoch_;
  if (lasting) visit.remembered->tree = sums;
  deliver(sums, lasting);
}

// Passes the sums of a finished tree to the directory above it.
void TreeCount::deliver(const TreeSums& sums, bool lasting) {
  if (path_.empty()) {
    result_ = sums;
    return;
  }
  path_.back().below.add(sums);
  if (!lasting) path_.back().lasting = false;
}

}  // namespace cairn::mds
