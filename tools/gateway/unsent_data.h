// The kernel goes on sending the data of a closed connection, also after its process has ended.
// But a container's network is removed when the container's main process ends, and that data is
// then lost.
#pragma once

#include <cstdint>

namespace cairn::gateway {

// True if a closed connection of the local TCP port has data that its peer has not acknowledged.
bool hasUnsentData(uint16_t port);

}  // namespace cairn::gateway
