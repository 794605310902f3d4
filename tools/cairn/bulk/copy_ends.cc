#include "tools/cairn/bulk/copy_ends.h"

#include <sys/xattr.h>

#include <filesystem>

#include "client/fuse/mount_table.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"

namespace cairn::tools::bulk {

namespace {

void dropFinalSlashes(std::string& path) {
  while (path.size() > 1 && path.ends_with('/')) path.pop_back();
}

// Follows only the symbolic links of root and of this user. Another user could make a link lead to
// any directory that this user may write.
Result<std::unique_ptr<Node>> openTrusted(int from, const std::filesystem::path& path,
                                          int& linksLeft) {
  auto at = std::make_unique<Node>(from, path.is_absolute() ? "/" : ".");
  for (const auto& part : path.relative_path()) {
    if (part.empty() || at->error != 0) break;
    auto next = std::make_unique<Node>(at->fd(), part);
    if (next->type() == S_IFLNK) {
      if (next->status.stx_uid != 0 && next->status.stx_uid != ::geteuid())
        return fail(Errc::kPermission, quotedName(part.string()) +
                                           " is a symbolic link of another user; give the path "
                                           "that it leads to");
      if (--linksLeft < 0) return fail(Errc::kLoop, "too many levels of symbolic links");
      auto followed = openTrusted(at->fd(), next->linkText(), linksLeft);
      TRY(followed);
      next = std::move(*followed);
    }
    at = std::move(next);
  }
  if (at->error != 0 || at->type() != S_IFDIR)
    return fail(errnoError(at->error != 0 ? at->error : ENOTDIR, "cannot open its directory"));
  return at;
}

// Checks `directory` and the directories above it.
Result<void> checkAbove(const Node& directory, const CopyEnds& ends) {
  for (auto at = std::make_unique<Node>(directory.fd(), "."); at->error == 0;) {
    const bool ownMount = at->status.stx_mnt_id == directory.status.stx_mnt_id;
    if (isSameInode(*at, *ends.top) || (ownMount && isMountedFrom(*at, *ends.top)))
      return fail(Errc::kInvalid, quotedName(ends.target) + " is inside the source " +
                                      quotedName(ends.source) + "; choose a target outside it");
    TRY(checkTakesCopies(*at, ends.target));
    auto above = std::make_unique<Node>(at->fd(), "..");
    if (above->id() == at->id() && above->status.stx_mnt_id == at->status.stx_mnt_id) break;
    at = std::move(above);
  }
  return {};
}

}  // namespace

bool isOnCairn(const Node& node) {
  return isOnCairn(node.status);
}

bool isView(const Node& directory) {
  const std::string mark(client::kViewMark);
  if (!isOnCairn(directory) || ::getxattr(directory.path().c_str(), mark.c_str(), nullptr, 0) < 0)
    return false;
  Node listed(directory.fd(), ".");
  listed.readXattrs();
  return !listed.xattrs.contains(mark);
}

bool isSameInode(const Node& a, const Node& b) {
  if (a.error != 0 || b.error != 0 || a.status.stx_ino != b.status.stx_ino) return false;
  if (a.device() == b.device()) return true;
  if (!isOnCairn(a) || !isOnCairn(b)) return false;
  // Two clusters use the same numbers, but not in the same nanosecond.
  Status x{}, y{};
  for (auto [node, status] : {std::pair(&a, &x), std::pair(&b, &y)})
    if (::statx(node->fd(), "", AT_EMPTY_PATH, STATX_BTIME | STATX_CTIME, status) != 0)
      return false;
  return (x.stx_mask & y.stx_mask & STATX_BTIME) != 0 ? sameTime(x.stx_btime, y.stx_btime)
                                                      : sameTime(x.stx_ctime, y.stx_ctime);
}

// The table has the mount's path in its filesystem. If `tree` is on that path, the rest of the path
// leads from `tree` to the same inode.
bool isMountedFrom(const Node& directory, const Node& tree) {
  if (!isMountPoint(directory.status)) return false;
  for (const client::MountLine& m : client::mountTable()) {
    if (m.id != std::to_string(directory.status.stx_mnt_id)) continue;
    const std::string path = m.subdirectory + m.root;
    for (size_t at = path.find('/'); at != std::string::npos; at = path.find('/', at + 1)) {
      const auto found = openBelow(tree, path.substr(at + 1));
      if (found->status.stx_mnt_id != directory.status.stx_mnt_id && isSameInode(*found, directory))
        return true;
    }
  }
  return false;
}

Result<void> checkTakesCopies(const Node& directory, const std::string& path) {
  // In `.snap`, mkdir(2) would take a snapshot. The top bit marks what a view derives.
  const InodeId ino(directory.status.stx_ino);
  if (isOnCairn(directory) && inSnapshot(ino) && viewOf(ino) <= kListView)
    return fail(Errc::kReadOnly,
                quotedName(path) + " is in .snap, which is read-only; choose another target");
  if (isView(directory))
    return fail(Errc::kNotSupported,
                quotedName(path) + " is a view or in one; write there with cp(1)");
  return {};
}

Result<CopyEnds> findEnds(std::string source, std::string target) {
  if (::access("/proc/self/fd", X_OK) != 0) return callFailed("this command needs /proc");
  if (target.empty()) return fail(Errc::kInvalid, "TARGET is empty; give the path of the copy");
  const bool slash = target.ends_with('/');
  dropFinalSlashes(source);
  dropFinalSlashes(target);
  if (Node(AT_FDCWD, source).type() == S_IFLNK) source = resolved(source);
  auto top = std::make_unique<Node>(AT_FDCWD, source);
  if (top->error != 0 || top->type() == S_IFLNK)
    return fail(errnoError(top->error != 0 ? top->error : ENOENT, quotedName(source)));

  const size_t cut = target.rfind('/') + 1;
  int linksLeft = 40;  // as in Linux
  auto parent = openTrusted(AT_FDCWD, target.substr(0, cut), linksLeft);
  if (!parent) return fail(parent.error().code, quotedName(target) + ": " + parent.error().message);
  CopyEnds ends{source, target, std::move(top), std::move(*parent),
                target == "/" ? "." : target.substr(cut)};

  const Node old(ends.parent->fd(), ends.name);
  const auto refuse = [&](const std::string& why) {
    return fail(Errc::kInvalid, quotedName(target) + why);
  };
  if (old.type() == S_IFLNK) return refuse(" is a symbolic link; give the path that it leads to");
  if (isSameInode(old, *ends.top)) return refuse(" is the source itself; choose another target");
  if (ends.top->type() != S_IFDIR && (slash || old.type() == S_IFDIR))
    return refuse(
        " names a directory, but the source is none; give the path of the copy, such as " +
        quotedName(target + "/" + source.substr(source.rfind('/') + 1)));
  // Replacing /dev/null or a disk's device file is never what the user means.
  if (old.error == 0 && old.type() != ends.top->type())
    return refuse(" is another kind of file than the source; remove it, or choose another target");
  TRY(checkAbove(old.type() == S_IFDIR ? old : *ends.parent, ends));
  return ends;
}

}  // namespace cairn::tools::bulk
