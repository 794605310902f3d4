// Access control lists, acl(5), in the format of Linux's extended attributes. An empty string means
// that the file has no list. Every access ACL that the MDS stores has a mask entry.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "client/core/credentials.h"
#include "client/core/filesystem.h"

namespace cairn::client {

inline constexpr const char* kAccessAcl = "system.posix_acl_access";
inline constexpr const char* kDefaultAcl = "system.posix_acl_default";

// `name`: kAccessAcl or kDefaultAcl.
Task<Result<std::string>> readAcl(Filesystem& fs, InodeId ino, const char* name);

// Returns the list as chmod(2) to `mode` would leave it.
std::string aclWithMode(std::string_view acl, uint32_t mode);
// If a file has an ACL, the group bits of its mode show the ACL's mask, not the rights of the
// file's group. Returns the group bits (within 0070) that the ACL denies to that group.
uint32_t withheldFromGroup(std::string_view acl);

// True if `user` has `right` (R_OK or W_OK) on a file with this owner, group, mode and access list.
// If the user's supplementary groups are unknown, the result is true only if every possible set of
// groups would give the user this right.
bool permits(uint32_t uid, uint32_t gid, uint32_t mode, std::string_view acl,
             const Credentials& user, uint32_t right);

}  // namespace cairn::client
