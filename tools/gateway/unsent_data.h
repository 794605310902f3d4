// The kernel goes on sending the data of a closed connection, also after its process has ended.
// That data is lost if the network ends with the process, as that of a container does.
#pragma once

#include <cstdint>

namespace cairn::gateway {

// True if a closed connection of the local TCP port has data that its peer has not acknowledged.
bool hasUnsentData(uint16_t port);

}  // namespace cairn::gateway
