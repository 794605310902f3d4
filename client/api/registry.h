// The table of this process's connections. Thread-safe. A `cairn_fs*` is a key of this table, not
// an address, and is never reused. So a call after a disconnect, or in a forked child, fails
// cleanly.
#pragma once

#include <memory>

#include "client/api/cairn.h"
#include "client/api/connection.h"
#include "client/api/outcome.h"

namespace cairn::api {

// Starts a connection that has no session yet.
Outcome<cairn_fs*> addConnection();
Outcome<std::shared_ptr<Connection>> findConnection(cairn_fs* fs);
// The connection's thread ends after the last call that uses it.
void removeConnection(cairn_fs* fs);

}  // namespace cairn::api
