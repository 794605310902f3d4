#include "common/wire/credential.h"

namespace cairn {

bool Credential::isOfClient() const {
  return id && role >= KeyRole::ADMIN && role <= KeyRole::MONITOR;
}

Result<void> Credential::checkRole(KeyRole needed) const {
  if (baseRole(role) <= needed) return {};
  if (needed == KeyRole::READ_ONLY)
    return fail(Errc::kPermission,
                "this key has the role monitor, which gives no access to files; use a key with the "
                "role read-only or mount, see cairn-keys(7)");
  const std::string other =
      needed == KeyRole::CLUSTER ? "the cluster's key" : "a key with the role " + roleName(needed);
  return fail(needed == KeyRole::MOUNT ? Errc::kReadOnly : Errc::kPermission,
              "this key has the role " + roleName(baseRole(role)) + ", and the request needs " +
                  other + "; see cairn-keys(7)");
}

KeyRole baseRole(KeyRole role) {
  if (role == KeyRole::REALM_MOUNT || role == KeyRole::USER_MOUNT) return KeyRole::MOUNT;
  return role == KeyRole::REALM_READ_ONLY || role == KeyRole::USER_READ_ONLY ? KeyRole::READ_ONLY
                                                                             : role;
}

std::string roleName(KeyRole role) {
  switch (role) {
    case KeyRole::CLUSTER:
      return "cluster";
    case KeyRole::ADMIN:
      return "admin";
    case KeyRole::MOUNT:
      return "mount";
    case KeyRole::READ_ONLY:
      return "read-only";
    case KeyRole::REALM_MOUNT:
      return "realm-mount";
    case KeyRole::REALM_READ_ONLY:
      return "realm-read-only";
    case KeyRole::USER_MOUNT:
      return "user-mount";
    case KeyRole::USER_READ_ONLY:
      return "user-read-only";
    case KeyRole::MONITOR:
      return "monitor";
  }
  return "unknown";
}

std::optional<KeyRole> clientRoleNamed(std::string_view name) {
  for (KeyRole role :
       {KeyRole::ADMIN, KeyRole::MOUNT, KeyRole::READ_ONLY, KeyRole::REALM_MOUNT,
        KeyRole::REALM_READ_ONLY, KeyRole::USER_MOUNT, KeyRole::USER_READ_ONLY, KeyRole::MONITOR})
    if (name == roleName(role)) return role;
  return std::nullopt;
}

}  // namespace cairn
