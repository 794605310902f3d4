// Socket addresses in the kernel's format, and name resolution.
#pragma once

#include <sys/socket.h>

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/net/network.h"

namespace cairn {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t length = 0;

  [[nodiscard]] const sockaddr* get() const { return reinterpret_cast<const sockaddr*>(&storage); }
  [[nodiscard]] sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  [[nodiscard]] int family() const { return storage.ss_family; }
  // A numeric host and the port; an unknown family gives an empty host.
  [[nodiscard]] Endpoint endpoint() const;
};

// If the host is an IPv4 or IPv6 literal, fills `out` and returns true. Never blocks.
bool literalAddress(const Endpoint& endpoint, SocketAddress& out);

// Returns all addresses of a host (a name or a literal), in the order in which to try them.
// `passive`: the addresses are for listening (AI_PASSIVE). The resolver blocks, so do not call this
// on the reactor's thread. Errors: kUnavailable if the name cannot be resolved at present.
Result<std::vector<SocketAddress>> resolve(const Endpoint& endpoint, bool passive);

}  // namespace cairn
