// Decides what the mode and the ACL of one inode allow a user. It does not look at the directories
// above the inode; guard.h does that. One thread.
#pragma once

#include <functional>
#include <optional>
#include <string>

#include "common/cluster/client_keys.h"
#include "mds/state/inode.h"

namespace cairn::mds {

class Permissions {
 public:
  // Returns nullopt if the inode has no such xattr.
  using XattrReader =
      std::function<Result<std::optional<std::string>>(const Inode&, std::string_view name)>;

  // `user` must outlive this object.
  Permissions(const KeyUser& user, XattrReader xattr) : user_(user), xattr_(std::move(xattr)) {}

  [[nodiscard]] bool owns(const Inode& inode) const { return inode.uid == user_.uid; }
  // True if `mode` is that of a set-group-ID program, and the user is not in the group `gid`.
  [[nodiscard]] bool lendsForeignGroup(uint32_t mode, uint32_t gid) const;

  // Fails with kAccess unless the user has all `rights`, a sum of R_OK, W_OK and X_OK. The owner
  // has all rights, whatever the mode says. No user has rights on a view, not even its owner.
  [[nodiscard]] Result<void> check(const Inode& inode, uint32_t rights) const;
  // Fails with kAccess unless the user may change the file's data.
  [[nodiscard]] Result<void> checkWriteData(const Inode& file) const;

 private:
  const KeyUser& user_;
  const XattrReader xattr_;
};

// The error for a request that no user key may make.
std::unexpected<Error> notForUserKeys();

}  // namespace cairn::mds
