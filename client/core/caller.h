// Identifies the process that asks for a change. The audit trail records it (man/cairn-audit.7).
#pragma once

#include <cstdint>
#include <string>

namespace cairn::client {

// A default Caller names no process. The audit record then shows only the session.
struct Caller {
  static constexpr uint32_t kUnknown = UINT32_MAX;
  uint32_t uid = kUnknown, gid = kUnknown;
  uint32_t loginUid = kUnknown;  // the user who logged in; unchanged by sudo(8) and su(1)
  uint32_t pid = 0;
  std::string process = {};  // as in /proc/PID/comm
  bool operator==(const Caller&) const = default;
};

// With a user key, the user's files appear to belong to this local account (user_map.h).
// If `uid` is 0, ids are not translated: files show the uid and gid that the cluster stores.
struct LocalUser {
  uint32_t uid = 0, gid = 0;
};

// Returns the Caller of this process. For programs that change files without a kernel mount.
const Caller& ownCaller();

}  // namespace cairn::client
