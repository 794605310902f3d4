// Maintains an inode's extended attributes and their count. The caller updates times and builds the
// reply.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "mds/ops/acl.h"
#include "mds/ops/context.h"

namespace cairn::mds::ops {

// The xattr that marks a directory as a view (time series, documents or keys shown as files).
// Attr.view is true while the directory has this xattr.
inline constexpr std::string_view kViewMark = "user.cairn.kind";
inline constexpr std::string_view kCapability = "security.capability";

// nullopt if the inode has no such xattr.
Result<std::optional<std::string>> xattrOf(OpContext& ctx, const Inode& inode,
                                           std::string_view name);
Result<bool> hasXattr(OpContext& ctx, const Inode& inode, std::string_view name);
// Errors: kNoSpace if the list of the inode's xattr names would become too long for listxattr(2).
Result<void> putXattr(OpContext& ctx, Inode& inode, std::string_view name, std::string_view value);
// Saves the xattr's current value if a snapshot still needs that value. Call before changing or
// deleting the xattr. Does nothing if the xattr does not exist.
Result<void> preserveXattr(OpContext& ctx, const Inode& inode, std::string_view name);
// Returns false if the xattr did not exist.
Result<bool> dropXattr(OpContext& ctx, Inode& inode, std::string_view name);

// Removes the xattr security.capability (capabilities(7)). Call when a file's data or owner is
// changed, even by root.
Result<void> dropCapability(OpContext& ctx, Inode& inode);

// The ACL in the xattr `name`, which is kAccessAcl or kDefaultAcl. nullopt if there is no such ACL.
Result<std::optional<Acl>> aclOf(OpContext& ctx, const Inode& inode, std::string_view name);
// Stores the access ACL and updates the mode to match.
Result<void> setAccessAcl(OpContext& ctx, Inode& inode, const Acl& acl);
// chmod(2): sets the permission bits and updates the access ACL to match.
Result<void> setMode(OpContext& ctx, Inode& inode, uint32_t mode);
// Sets the mode and the inherited ACLs of a new inode in `dir`. `umask` applies only if no ACL is
// inherited.
Result<void> inheritAcl(OpContext& ctx, const Inode& dir, Inode& made, uint32_t umask);

}  // namespace cairn::mds::ops
