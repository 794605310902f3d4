// Reserves the ports of an embedded cluster, so that the user's other clusters do not choose these
// ports while it is stopped. Each reserved port is a symbolic link from
// ~/.local/state/cairn-ports/PORT to the cluster's plan. So removing the cluster frees its ports.
#pragma once

#include "tools/cairn/embedded.h"

namespace cairn::tools {

bool isReservedPort(uint16_t port);

// Replaces the reservations of `e`. Does nothing if $HOME belongs to another user, or is not
// writable.
// Requires: the EmbeddedLock is held, and the cluster is running. The cluster must run because the
// home directory may be on the cluster's own mount.
void reservePorts(const Embedded& e);

}  // namespace cairn::tools
