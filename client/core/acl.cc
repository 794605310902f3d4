#include "client/core/acl.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <algorithm>
#include <bit>
#include <cstring>

namespace cairn::client {

namespace {

static_assert(std::endian::native == std::endian::little);
using AclEntry = posix_acl_xattr_entry;
constexpr size_t kAclHeaderBytes = sizeof(posix_acl_xattr_header);

std::vector<AclEntry> aclEntries(std::string_view acl) {
  std::vector<AclEntry> entries;
  for (size_t at = kAclHeaderBytes; at + sizeof(AclEntry) <= acl.size(); at += sizeof(AclEntry))
    std::memcpy(&entries.emplace_back(), acl.data() + at, sizeof(AclEntry));
  return entries;
}

}  // namespace

Task<Result<std::string>> readAcl(Filesystem& fs, InodeId ino, const char* name) {
  auto acl = co_await fs.getxattr(ino, name);
  if (!acl && acl.error().code == Errc::kNoAttribute) co_return "";
  co_return acl;
}

std::string aclWithMode(std::string_view acl, uint32_t mode) {
  std::string changed(acl.substr(0, kAclHeaderBytes));
  for (AclEntry entry : aclEntries(acl)) {
    if (entry.e_tag == ACL_USER_OBJ) entry.e_perm = mode >> 6 & 7;
    if (entry.e_tag == ACL_MASK) entry.e_perm = mode >> 3 & 7;
    if (entry.e_tag == ACL_OTHER) entry.e_perm = mode & 7;
    changed.append(reinterpret_cast<const char*>(&entry), sizeof entry);
  }
  return changed;
}

uint32_t withheldFromGroup(std::string_view acl) {
  for (const AclEntry& entry : aclEntries(acl))
    if (entry.e_tag == ACL_GROUP_OBJ) return (~entry.e_perm & 7) << 3;
  return 0;
}

// See ACCESS CHECK ALGORITHM in acl(5).
bool permits(uint32_t uid, uint32_t gid, uint32_t mode, std::string_view acl,
             const Credentials& user, uint32_t right) {
  if (user.caller.uid == 0) return true;
  if (user.caller.uid == uid) return (mode >> 6 & right) != 0;
  std::vector<AclEntry> entries = aclEntries(acl);
  if (entries.empty()) entries.push_back({ACL_GROUP_OBJ, 7, 0});
  bool member = false, granted = false, mayBeRefused = false;
  for (const AclEntry& entry : entries) {
    const bool grants = (entry.e_perm & mode >> 3 & right) != 0;
    if (entry.e_tag == ACL_USER && entry.e_id == user.caller.uid) return grants;
    if (entry.e_tag != ACL_GROUP_OBJ && entry.e_tag != ACL_GROUP) continue;
    const uint32_t group = entry.e_tag == ACL_GROUP ? entry.e_id : gid;
    if (group == user.caller.gid || (user.groups && std::ranges::count(*user.groups, group) != 0)) {
      member = true;
      granted |= grants;
    }
    mayBeRefused |= !user.groups && !grants;
  }
  return member ? granted : !mayBeRefused && (mode & right) != 0;
}

}  // namespace cairn::client
