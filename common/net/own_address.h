// Finds the addresses under which other machines may reach this one. Queries the resolver and the
// kernel, and may block as long as the resolver does. Only the resolver sends packets.
#pragma once

#include <string>
#include <vector>

#include "common/net/network.h"

namespace cairn {

// In order of likelihood: the host name, if it resolves to more than loopback; the source address
// for packets to `server`; that of the default route; the host name as a fallback.
std::vector<std::string> ownAddresses(const std::string& hostName, const Endpoint& server);

}  // namespace cairn
