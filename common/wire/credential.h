// Says which key a peer has, and thus which requests the peer may make (cairn-keys(7)). Plain
// values; any thread.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include "common/schema/types.capnp.h"
// clang-format on

namespace cairn {

using KeyId = Id<struct KeyIdTag, uint64_t>;
using KeyRole = schema::KeyRole;

// The secret of a client key is derived from `id` and `role`. So a peer that has the secret cannot
// claim another id or role. A default-constructed Credential stands for the cluster's key. If a
// server requires no key, it also uses the default Credential for peers without a key.
struct Credential {
  KeyId id = {};
  KeyRole role = KeyRole::CLUSTER;
  bool operator==(const Credential&) const = default;

  // True if `id` is set, and `role` is a role that a client key can have.
  [[nodiscard]] bool isOfClient() const;
  // True if the key reaches only some files: those of one *realm*, or those that one user may use.
  [[nodiscard]] bool confined() const {
    return role > KeyRole::READ_ONLY && role != KeyRole::MONITOR;
  }
  [[nodiscard]] bool isOfUser() const { return confined() && role >= KeyRole::USER_MOUNT; }
  // Fails if `role` is weaker than `needed`. The error is kReadOnly if `needed` is KeyRole::MOUNT,
  // and kPermission otherwise.
  [[nodiscard]] Result<void> checkRole(KeyRole needed) const;
};

// For the role of a confined key, returns MOUNT or READ_ONLY. Returns any other role unchanged.
KeyRole baseRole(KeyRole role);
std::string roleName(KeyRole role);
// The inverse of roleName(), for the roles of client keys.
std::optional<KeyRole> clientRoleNamed(std::string_view name);

}  // namespace cairn
