#include "client/fuse/root_squash.h"

#include <linux/fs.h>
#include <unistd.h>

#include <cstdio>

#include "client/core/acl.h"
#include "client/fuse/control.h"
#include "client/fuse/request_parts.h"

namespace cairn::client {

namespace {

Result<void> permittedIf(bool condition) {
  return condition ? Result<void>{} : fail(Errc::kPermission);
}

// The checks of Linux for a user without supplementary groups, who may read and search everything.
class SquashedUser {
 public:
  SquashedUser(FuseEdge& edge, LocalUser user) : edge_(edge), user_(user) {}

  Task<Result<void>> check(uint32_t opcode, InodeId ino, const std::string& request) {
    const auto attr = co_await edge_.fs.getattr(ino);
    CO_TRY(attr);
    const char* body = request.c_str() + sizeof(fuse_in_header);
    switch (opcode) {
      case FUSE_IOCTL:
        co_return fail(Errc::kPermission);
      case FUSE_SETATTR:
        co_return co_await maySetattr(*attr, bodyIn<fuse_setattr_in>(request));
      case FUSE_SETXATTR:
        body += edge_.longSetxattr() ? sizeof(fuse_setxattr_in) : FUSE_COMPAT_SETXATTR_IN_SIZE;
        co_return co_await mayChangeXattr(*attr, body);
      case FUSE_REMOVEXATTR:
        // The kernel removes this one before a write.
        if (std::string_view(body) == "security.capability") break;
        co_return co_await mayChangeXattr(*attr, body);
      case FUSE_UNLINK:
      case FUSE_RMDIR:
        co_return co_await mayRemove(*attr, body, false);
      case FUSE_RENAME:
        co_return co_await mayRename(*attr, {bodyIn<fuse_rename_in>(request).newdir, 0, 0},
                                     body + sizeof(fuse_rename_in));
      case FUSE_RENAME2:
        co_return co_await mayRename(*attr, bodyIn<fuse_rename2_in>(request),
                                     body + sizeof(fuse_rename2_in));
      case FUSE_LINK:
        CO_TRY(co_await mayLink(edge_.inodeOf(bodyIn<fuse_link_in>(request).oldnodeid)));
        break;
      case FUSE_MKNOD:
        CO_TRY(co_await mayWrite(*attr));
        co_return permittedIf(!S_ISBLK(bodyIn<fuse_mknod_in>(request).mode) &&
                              bodyIn<fuse_mknod_in>(request).rdev == 0);
      default:
        break;
    }
    co_return co_await mayWrite(*attr);
  }

 private:
  [[nodiscard]] bool owns(const Attr& attr) const { return attr.uid == user_.uid; }

  Task<Result<void>> mayWrite(Attr attr) {
    const auto acl = co_await readAcl(edge_.fs, attr.ino, kAccessAcl);
    CO_TRY(acl);
    const Credentials who{{.uid = user_.uid, .gid = user_.gid}, std::vector<uint32_t>()};
    const auto has = [&](uint32_t right) {
      return permits(attr.uid, attr.gid, attr.mode, *acl, who, right);
    };
    if (has(W_OK) && (!S_ISDIR(attr.mode) || has(X_OK))) co_return Result<void>{};
    co_return fail(Errc::kAccess);
  }

  // As with fs.protected_hardlinks.
  Task<Result<void>> mayLink(InodeId ino) {
    const auto attr = co_await edge_.fs.getattr(ino);
    CO_TRY(attr);
    if (owns(*attr)) co_return Result<void>{};
    CO_TRY(permittedIf(S_ISREG(attr->mode) && (attr->mode & (S_ISUID | S_ISGID)) == 0));
    co_return permittedIf((co_await mayWrite(*attr)).has_value());
  }

  // `moves`: the entry gets another parent, which changes the ".." of a directory.
  Task<Result<void>> mayRemove(Attr dir, std::string name, bool moves) {
    CO_TRY(co_await mayWrite(dir));
    const bool sticky = (dir.mode & S_ISVTX) != 0 && !owns(dir);
    if (!sticky && !moves) co_return Result<void>{};
    const auto entry = co_await lookUpEntry(edge_, dir.ino, std::move(name));
    if (!entry && entry.error().code == Errc::kNotFound) co_return Result<void>{};
    CO_TRY(entry);
    CO_TRY(permittedIf(!sticky || owns(*entry)));
    if (moves && S_ISDIR(entry->mode)) CO_TRY(co_await mayWrite(*entry));
    co_return Result<void>{};
  }

  // `names` holds two C strings.
  Task<Result<void>> mayRename(Attr from, fuse_rename2_in how, const char* names) {
    const auto to = co_await edge_.fs.getattr(edge_.inodeOf(how.newdir));
    CO_TRY(to);
    const bool moves = from.ino != to->ino;
    CO_TRY(co_await mayRemove(from, names, moves));
    co_return co_await mayRemove(*to, names + std::strlen(names) + 1,
                                 moves && (how.flags & RENAME_EXCHANGE) != 0);
  }

  Task<Result<void>> maySetattr(Attr attr, fuse_setattr_in in) {
    const auto sets = [&in](uint32_t bits) { return (in.valid & bits) != 0; };
    if (sets(FATTR_SIZE)) co_return co_await mayWrite(attr);
    CO_TRY(permittedIf(!sets(FATTR_UID) || in.uid == attr.uid));
    CO_TRY(permittedIf(!sets(FATTR_GID) || in.gid == attr.gid || in.gid == user_.gid));
    // Linux would drop the bit silently.
    CO_TRY(permittedIf(!sets(FATTR_MODE) || (in.mode & ~attr.mode & S_ISGID) == 0 ||
                       attr.gid == user_.gid));
    if (owns(attr)) co_return Result<void>{};
    CO_TRY(permittedIf(!sets(FATTR_MODE | FATTR_UID | FATTR_GID)));
    if (!sets(FATTR_ATIME | FATTR_MTIME)) co_return Result<void>{};
    CO_TRY(permittedIf(sets(FATTR_ATIME_NOW) && sets(FATTR_MTIME_NOW)));
    co_return co_await mayWrite(attr);
  }

  Task<Result<void>> mayChangeXattr(Attr attr, std::string_view name) {
    // The trash makes its own checks.
    if (name == kRestoreFromTrash || name == kPurgeFromTrash) co_return Result<void>{};
    if (!name.starts_with("user."))
      co_return permittedIf(name.starts_with("system.") && owns(attr));
    CO_TRY(permittedIf(!S_ISDIR(attr.mode) || (attr.mode & S_ISVTX) == 0 || owns(attr)));
    co_return co_await mayWrite(attr);
  }

  FuseEdge& edge_;
  const LocalUser user_;
};

}  // namespace

bool isChangeByRoot(std::string_view request) {
  const auto& header = *reinterpret_cast<const fuse_in_header*>(request.data());
  if (header.uid != 0) return false;
  switch (header.opcode) {
    case FUSE_OPEN:
      return (bodyIn<fuse_open_in>(request).flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY;
    case FUSE_SETATTR:  // like a write, ftruncate(2) relies on the check of the open
      return (~bodyIn<fuse_setattr_in>(request).valid & (FATTR_SIZE | FATTR_FH)) != 0;
    case FUSE_IOCTL: {
      const uint32_t command = bodyIn<fuse_ioctl_in>(request).cmd;
      return command == FS_IOC_SETFLAGS || command == FS_IOC_FSSETXATTR;
    }
    case FUSE_CREATE:
    case FUSE_TMPFILE:
    case FUSE_MKNOD:
    case FUSE_MKDIR:
    case FUSE_SYMLINK:
    case FUSE_LINK:
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
    case FUSE_RENAME2:
    case FUSE_SETXATTR:
    case FUSE_REMOVEXATTR:
      return true;
    default:
      return false;
  }
}

Task<Result<void>> squashRequest(FuseEdge& edge, LocalUser user, std::string& request) {
  auto& header = *reinterpret_cast<fuse_in_header*>(request.data());
  header.uid = user.uid;
  header.gid = user.gid;
  co_return co_await SquashedUser(edge, user).check(header.opcode, InodeId(header.nodeid), request);
}

}  // namespace cairn::client
