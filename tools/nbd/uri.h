// The addresses that clients on other machines use for an export with TLS or NVMe.
#pragma once

#include <string>

#include "common/net/network.h"

namespace cairn::nbd {

// `listen`, with this machine's name in place of an address that stands for all interfaces.
Endpoint publicAddress(Endpoint listen);
// "nbds://[USER@]HOST:PORT/NAME", with the host of publicAddress().
std::string tlsUri(const Endpoint& listen, const std::string& name, const std::string& user = "");
// "nvme+tcp://HOST:PORT", with the host of publicAddress().
std::string nvmeUri(const Endpoint& listen);

// A daemon's session is called "nbd:FILE". With TLS or NVMe, the name is "nbd:FILE at URI".
inline constexpr std::string_view kBeforeUri = " at ";

}  // namespace cairn::nbd
