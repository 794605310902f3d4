// Finds the addresses under which other machines may reach this one. Queries the resolver and the
// kernel, and may block as long as the resolver does. Sends no packets except for name look-ups.
#pragma once

#include <string>
#include <vector>

#include "common/net/network.h"

namespace cairn {

// Returns these candidates, the most likely first:
// 1. the host name, if it resolves to an address other than loopback;
// 2. the source address that this machine would use for packets to `server`;
// 3. the IPv4 address of the default route's interface;
// 4. the host name, if step 1 left it out.
std::vector<std::string> ownAddresses(const std::string& hostName, const Endpoint& server);

}  // namespace cairn
