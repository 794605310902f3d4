// Says which key a peer has, and so what it may ask for (cairn-keys(7)). Plain values; any thread.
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
// claim another id or role. The default value stands for the cluster's key, and for a peer of a
// server that requires no key.
struct Credential {
  KeyId id = {};
  KeyRole role = KeyRole::CLUSTER;
  bool operator==(const Credential&) const = default;

  // True if both fields are possible for a client key.
  [[nodiscard]] bool isOfClient() const;
  // Fails if `role` is weaker than `needed`. The error is kReadOnly if `needed` is KeyRole::MOUNT,
  // and kPermission otherwise.
  [[nodiscard]] Result<void> checkRole(KeyRole needed) const;
};

std::string roleName(KeyRole role);
// "admin", "mount" or "read-only".
std::optional<KeyRole> clientRoleNamed(std::string_view name);

}  // namespace cairn
