#include "mds/readonly/guard.h"

#include "mds/audit/trail.h"
#include "mds/ops/limits.h"
#include "mds/readonly/records.h"
#include "mds/server/mutation_targets.h"
#include "mds/state/path_finder.h"

namespace cairn::mds {

Result<void> ReadOnlyGuard::load() {
  auto stored = state_.readOnly().all();
  TRY(stored);
  sinceNs_ = std::move(*stored);
  return {};
}

InodeId ReadOnlyGuard::topOf(InodeId ino) {
  if (!ino || (sinceNs_.empty() && pending_.empty())) return {};
  for (uint32_t depth = 0; depth <= ops::kMaxDepth; ++depth) {
    if (isTop(ino)) return ino;
    if (ino == kRootInode) break;
    const auto inode = state_.inode(ino);
    if (!inode || inode->nlink == 0) break;
    if (!inode->parent) return topOfLinked(*inode);
    ino = inode->parent;
  }
  return {};
}

// The audit trail may know a name whose directory the inode does not record.
InodeId ReadOnlyGuard::topOfLinked(const Inode& file) {
  if (isTop(kRootInode)) return kRootInode;
  for (InodeId dir : file.linkDirs)
    if (const InodeId top = topOf(dir)) return top;
  if (file.knowsAllParents() || !state_.trail().on()) return {};
  if (const auto names = state_.trail().names().namesOf(file.ino))
    for (const NameIndex::Name& name : *names)
      if (const InodeId top = topOf(name.parent)) return top;
  return {};
}

Result<void> ReadOnlyGuard::check(InodeId ino) {
  return covers(ino) ? Protection{Protection::kReadOnly}.allowsAdding() : Result<void>{};
}

Result<void> ReadOnlyGuard::check(schema::Mutation::Reader m, InodeId victim) {
  using Kind = schema::Mutation::Which;
  switch (m.which()) {
    case Kind::MAKE:
      return check(InodeId{m.getMake().getParent()});
    case Kind::SETATTR:
      // The client has already reported a held change as done.
      return m.getSetattr().getHeldNs() != 0 ? Result<void>{} : check(changedBy(m).inode);
    case Kind::LINK:
    case Kind::REMOVE:
    case Kind::RENAME:
    case Kind::TRASH_RESTORE:
    case Kind::SETXATTR:
    case Kind::REMOVEXATTR: {
      const Changed changed = changedBy(m);
      for (InodeId ino : {changed.directory, changed.otherDirectory, changed.inode})
        TRY(check(ino));
      // A file may lose a hard link that lies outside of the read-only directory.
      return isTop(victim) ? check(victim) : Result<void>{};
    }
    case Kind::WORM_SET: {
      // In the target of a mirror, a new rule would stop all further rounds.
      const auto dir = state_.inode(changedBy(m).inode);
      return dir && dir->worm != dir->ino ? check(dir->ino) : Result<void>{};
    }
    default:
      return {};
  }
}

Result<OutMessage> ReadOnlyGuard::page(InodeId after) {
  constexpr size_t kDirsInPage = 64;
  std::vector<InodeId> dirs;
  for (auto it = sinceNs_.upper_bound(after); it != sinceNs_.end() && dirs.size() < kDirsInPage;
       ++it)
    if (const auto dir = state_.inode(it->first); dir && dir->nlink != 0) dirs.push_back(dir->ino);
  return listOf(dirs);
}

Result<OutMessage> ReadOnlyGuard::stillCovering(InodeId dir) {
  const InodeId top = topOf(dir);
  return sinceNs_.contains(top) ? listOf({top}) : listOf({});
}

Result<OutMessage> ReadOnlyGuard::listOf(const std::vector<InodeId>& dirs) {
  PathFinder paths(state_);
  OutMessage out;
  auto rows = out.body<schema::MdsReply>().initReadOnlyDirs(static_cast<uint32_t>(dirs.size()));
  for (uint32_t i = 0; i < rows.size(); ++i) {
    auto path = paths.shown(dirs[i]);
    TRY(path);
    rows[i].setDir(dirs[i].value);
    rows[i].setPath(kj::arrayPtr(path->data(), path->size()).asBytes());
    rows[i].setSinceNs(sinceNs_.at(dirs[i]));
  }
  return out;
}

}  // namespace cairn::mds
