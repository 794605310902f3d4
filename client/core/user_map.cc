#include "client/core/user_map.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>

#include <algorithm>
#include <cstring>

namespace cairn::client {

UserMap::UserMap(const KeyUser& user, LocalUser local)
    : uids_{user.uid, local.uid != 0 ? local.uid : user.uid} {
  // A machine that knows the user and the group by their ids needs no translation.
  if (local.uid != 0 && !(local.uid == user.uid && user.inGroup(local.gid)))
    gids_ = {user.groups.front(), local.gid};
}

Result<void> UserMap::checkActsAsUser(const Caller& caller) const {
  if (!hasUser() || caller.uid == 0 || isUser(caller.uid)) return {};
  return fail(Errc::kAccess, "the key of this mount belongs to another user");
}

std::string UserMap::xattr(std::string_view name, std::string value) const {
  using Entry = posix_acl_xattr_entry;
  constexpr size_t kHeader = sizeof(posix_acl_xattr_header);
  if (!hasUser() || !name.starts_with("system.posix_acl_") ||
      value.size() < kHeader + sizeof(Entry))
    return value;
  std::vector<Entry> entries((value.size() - kHeader) / sizeof(Entry));
  const size_t bytes = entries.size() * sizeof(Entry);
  std::memcpy(entries.data(), value.data() + kHeader, bytes);
  for (Entry& e : entries) {
    if (e.e_tag == ACL_USER) e.e_id = uid(e.e_id);
    if (e.e_tag == ACL_GROUP) e.e_id = gid(e.e_id);
  }
  std::ranges::sort(entries, {}, [](const Entry& e) { return std::pair(e.e_tag, e.e_id); });
  std::memcpy(value.data() + kHeader, entries.data(), bytes);
  return value;
}

}  // namespace cairn::client
