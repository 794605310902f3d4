#include "tools/cairn/bulk/copy_ends.h"

#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <sys/xattr.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "client/fuse/mount_table.h"
#include "client/views/views.h"
#include "common/base/snapshot_inodes.h"
#include "common/base/text.h"
#include "common/mirror/ledger_names.h"
#include "tools/cairn/bulk/exclusion.h"
#include "tools/cairn/bulk/layer_files.h"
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
    auto next = std::make_unique<Node>(openMounting(at->fd(), part));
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

using OverlapCheck = std::function<Result<void>(const Node& at, bool isTree)>;

// Calls `check` for `directory` and the directories above it. `isTree` is true for `tree` itself,
// and for a mount through which `directory` lies in `tree`.
Result<void> checkAbove(const Node& directory, const Node& tree, const OverlapCheck& check) {
  for (auto at = std::make_unique<Node>(directory.fd(), "."); at->error == 0;) {
    const bool ownMount = at->status.stx_mnt_id == directory.status.stx_mnt_id;
    TRY(check(*at, isSameInode(*at, tree) || (ownMount && isMountedFrom(*at, tree))));
    auto above = std::make_unique<Node>(at->fd(), "..");
    if (above->id() == at->id() && above->status.stx_mnt_id == at->status.stx_mnt_id) break;
    at = std::move(above);
  }
  return {};
}

// The absolute path, with a final slash.
std::string prefixOf(const Node& node) {
  return std::filesystem::path(resolved(node.path())) / "";
}

bool inContainer() {
  constexpr uint64_t kInitialPidNamespace = 0xEFFFFFFC;  // PROC_PID_INIT_INO in Linux
  struct stat pids{};
  struct statfs root{};
  return (::stat("/proc/self/ns/pid", &pids) == 0 && pids.st_ino != kInitialPidNamespace) ||
         (::statfs("/", &root) == 0 && root.f_type == OVERLAYFS_SUPER_MAGIC);
}

// True if the layer with the missing absolute `path` may lie in `target`. A container misses all
// layers that its host has mounted, so there only a rename on the target's filesystem counts.
bool mayLieIn(std::filesystem::path path, const Node& target) {
  if (!inContainer()) return true;
  while (path.has_relative_path() && Node(AT_FDCWD, resolved(path)).error != 0)
    path = path.parent_path();
  const Node above(AT_FDCWD, resolved(path));
  return above.device() == target.device() || (isOnCairn(above) && isOnCairn(target));
}

// If `directory` is on an overlay, calls `check` for each overlap of `target` with the layers.
// A layer can be on another overlay; Linux stacks at most two.
Result<void> checkLayers(const Node& directory, const Node& target, const OverlapCheck& check,
                         int levels = 2) {
  if (levels == 0 || directory.device() == target.device()) return {};
  const auto table = client::mountTable();
  const auto m =
      std::ranges::find(table, std::to_string(directory.status.stx_mnt_id), &client::MountLine::id);
  // The layers of a container's root are outside the container.
  if (m == table.end() || m->directory == "/") return {};
  const std::string inside =
      m->root / std::filesystem::path(prefixOf(directory)).lexically_relative(m->directory);
  for (const std::string& path : client::overlayLayers(*m)) {
    if (!path.starts_with('/'))
      return fail(Errc::kInvalid,
                  "the overlay " + quotedName(m->directory) + " has the layer " + quotedName(path) +
                      ", which may be in the target; for --delete, mount it with absolute paths");
    const Node layer(AT_FDCWD, resolved(path));
    if (layer.error == ENOENT && mayLieIn(path, target))
      return fail(Errc::kInvalid, "the layer " + quotedName(path) + " of the overlay " +
                                      quotedName(m->directory) +
                                      " is no longer at that path, and may be in the target; for "
                                      "--delete, mount the overlay again with the present paths");
    if (layer.error != 0) continue;
    TRY(checkAbove(layer, target, check));
    const auto shown = openBelow(layer, inside);
    if (shown->type() != S_IFDIR) continue;
    TRY(checkAbove(*shown, target, check));
    TRY(checkAbove(target, *shown, check));
    TRY(checkLayers(*shown, target, check, levels - 1));
  }
  return {};
}

// True if an overlay can take the attributes of a file from one layer, and its data from another.
bool splitsFiles(const client::MountLine& overlay) {
  const std::string& options = overlay.options;  // lacks those that have their default
  if (options.contains(",metacopy=on") || options.contains(",datadir+=") || options.contains("::"))
    return true;
  return !options.contains(",metacopy=off") &&
         std::ifstream("/sys/module/overlay/parameters/metacopy").get() == 'Y';
}

// `sourceMounts` are the top of the source, and the mount points below it.
Result<void> checkOverlays(const std::vector<std::string>& sourceMounts, const Node& target,
                           const CopyOptions& options) {
  const auto table = client::mountTable();
  std::vector<std::string> overlays;
  for (const std::string& path : sourceMounts) {
    const Node top(AT_FDCWD, path);
    const auto m =
        std::ranges::find(table, std::to_string(top.status.stx_mnt_id), &client::MountLine::id);
    if (m == table.end() || m->type != "overlay" || top.device() == target.device()) continue;
    if (splitsFiles(*m) && m->directory != "/" && !options.maxDelete)
      return fail(Errc::kInvalid,
                  "the overlay " + quotedName(m->directory) +
                      " has metacopy or data-only layers, so --delete cannot recognise its files; "
                      "check that no layer lies in the target, and add --max-delete");
    overlays.push_back(path);
  }
  return checkHoldsNoLayerFile(options, overlays);
}

}  // namespace

// The top bit of the number marks the entries that a view derives.
bool isInSnapshots(const Node& node) {
  const InodeId ino(node.status.stx_ino);
  return isOnCairn(node) && inSnapshot(ino) && viewOf(ino) <= kListView;
}

bool isOnCairn(const Node& node) {
  return isOnCairn(node.status);
}

bool isLedgers(const Node& directory, const std::string& name) {
  return name == kLedgers && directory.status.stx_ino == kRootInode.value && isOnCairn(directory);
}

Result<bool> isView(const Node& directory) {
  if (!isOnCairn(directory)) return false;
  const std::string mark(client::kViewMark), path = directory.path();
  if (::getxattr(path.c_str(), mark.c_str(), nullptr, 0) < 0) {
    if (errno == ENODATA || errno == EOPNOTSUPP || errno == EACCES) return false;
    return callFailed("cannot tell whether it is a view");
  }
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
  // In `.snap`, mkdir(2) would take a snapshot.
  if (isInSnapshots(directory))
    return fail(Errc::kReadOnly,
                quotedName(path) + " is in .snap, which is read-only; choose another target");
  const auto view = isView(directory);
  if (!view) return fail(view.error().code, quotedName(path) + ": " + view.error().message);
  if (*view)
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
  auto top = std::make_unique<Node>(openMounting(AT_FDCWD, source));
  if (top->error != 0 || top->type() == S_IFLNK)
    return fail(errnoError(top->error != 0 ? top->error : ENOENT, quotedName(source)));

  const size_t cut = target.rfind('/') + 1;
  int linksLeft = 40;  // as in Linux
  auto parent = openTrusted(AT_FDCWD, target.substr(0, cut), linksLeft);
  if (!parent) return fail(parent.error().code, quotedName(target) + ": " + parent.error().message);
  CopyEnds ends{source, target, std::move(top), std::move(*parent),
                target == "/" ? "." : target.substr(cut)};

  const Node old(openMounting(ends.parent->fd(), ends.name));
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
  const auto check = [&](const Node& at, bool isSource) {
    if (!isSource) return checkTakesCopies(at, target);
    return Result<void>(
        refuse(" is inside the source " + quotedName(source) + "; choose a target outside it"));
  };
  TRY(checkAbove(old.type() == S_IFDIR ? old : *ends.parent, *ends.top, check));
  return ends;
}

Result<void> checkSourceIsOutside(const CopyEnds& ends, const Node& target,
                                  const CopyOptions& options) {
  const auto refusing = [&](const std::string& path) {
    return [&](const Node&, bool overlaps) -> Result<void> {
      if (!overlaps) return {};
      return fail(Errc::kInvalid, quotedName(path) + " shows files of " + quotedName(ends.target) +
                                      ", which --delete could remove; move or unmount it first");
    };
  };
  const std::string top = prefixOf(*ends.top), snapshots = prefixOf(target) + ".snap/";
  if (isInSnapshots(*ends.top) && top.starts_with(snapshots) && top != snapshots) return {};
  TRY(checkAbove(*ends.top, target, refusing(ends.source)));
  TRY(checkLayers(*ends.top, target, refusing(ends.source)));
  std::vector<std::string> mounts{ends.source};
  for (const client::MountLine& m : client::mountTable()) {
    if (!m.directory.starts_with(top) ||
        liesInExcluded(options.excluded, m.directory.substr(top.size())))
      continue;
    const Node mounted(openMounting(AT_FDCWD, m.directory));
    TRY(refusing(m.directory)(mounted, isMountedFrom(mounted, target)));
    TRY(checkAbove(target, mounted, refusing(m.directory)));
    if (m.type == "overlay" || m.type == "autofs")
      TRY(checkLayers(mounted, target, refusing(m.directory)));
    mounts.push_back(m.directory);
  }
  return checkOverlays(mounts, target, options);
}

bool leadsInto(int directory, const std::string& link, const Node& copy) {
  if (copy.type() == S_IFLNK) return false;
  const Node end(::openat(directory, link.c_str(), O_PATH | O_CLOEXEC));
  if (end.error != 0) return false;
  const bool oneName = copy.type() == S_IFDIR || copy.status.stx_nlink == 1;
  return (oneName && isSameInode(end, copy)) || prefixOf(end).starts_with(prefixOf(copy));
}

}  // namespace cairn::tools::bulk
