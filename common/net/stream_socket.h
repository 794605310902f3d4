// Access to the socket below a stream, for callers that need the kernel's state of a connection.
#pragma once

#include "common/net/network.h"

namespace cairn {

// The descriptor of a stream of UringNetwork, valid while the stream exists; -1 for other streams.
int socketOf(const Stream& stream);

}  // namespace cairn
