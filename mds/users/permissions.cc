#include "mds/users/permissions.h"

#include <sys/stat.h>
#include <unistd.h>

#include "mds/ops/xattrs.h"

namespace cairn::mds {

bool Permissions::lendsForeignGroup(uint32_t mode, uint32_t gid) const {
  constexpr uint32_t kGroupProgram = S_ISGID | S_IXGRP;
  return !S_ISDIR(mode) && (mode & kGroupProgram) == kGroupProgram && !user_.inGroup(gid);
}

Result<void> Permissions::check(const Inode& inode, uint32_t rights) const {
  // Other mounts trust the stored state of a view, and act on it without a check of permissions.
  if (inode.view) return fail(Errc::kAccess, "a user key cannot use views; see cairn-user-keys(7)");
  // The owner could change the mode, and must be able to fill a file that it has created read-only.
  if (owns(inode)) return {};
  const uint32_t bits = user_.inGroup(inode.gid) ? inode.mode >> 3 : inode.mode;
  bool allowed = (bits & rights) == rights;
  // As in Linux, an ACL with an empty mask is ignored.
  if (inode.xattrCount != 0 && (inode.mode & S_IRWXG) != 0) {
    auto stored = xattr_(inode, ops::kAccessAcl);
    TRY(stored);
    if (*stored) {
      auto acl = ops::Acl::parse(**stored);
      TRY(acl);
      allowed = !acl->empty() && acl->permits(user_.uid, user_.groups, inode.gid, rights);
    }
  }
  if (allowed) return {};
  return fail(Errc::kAccess, "permission denied for user " + std::to_string(user_.uid));
}

Result<void> Permissions::checkWriteData(const Inode& file) const {
  TRY(file.protection.allowsAdding());
  TRY(check(file, W_OK));
  TRY(check(file, R_OK));  // a writer copies the chunks that a snapshot holds
  // Data goes directly to the OSDs, so a modified client could keep the privileges of a program.
  bool privileged =
      ((file.mode & S_ISUID) != 0 && !owns(file)) || lendsForeignGroup(file.mode, file.gid);
  if (!privileged && file.xattrCount != 0) {
    auto capability = xattr_(file, ops::kCapability);
    TRY(capability);
    privileged = capability->has_value();
  }
  if (!privileged) return {};
  return fail(Errc::kAccess, "a user key cannot write to a program with privileges; replace it");
}

std::unexpected<Error> notForUserKeys() {
  return fail(Errc::kPermission,
              "this key is limited to a user, and the request needs a key for the whole cluster; "
              "see cairn-user-keys(7)");
}

}  // namespace cairn::mds
