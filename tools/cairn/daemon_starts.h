// Starts the daemons of an embedded cluster. Each function returns when its daemons are ready.
#pragma once

#include "tools/cairn/embedded.h"

namespace cairn::tools {

// Returns the number of metadata servers that are running afterwards. If the cluster is new
// (`fresh`), every server must start; otherwise one running server is enough.
Result<unsigned> startAllMds(const Embedded& e, bool fresh);
// These two do nothing if the daemon is running.
Result<void> startOsd(const Embedded& e, const EmbeddedOsd& o);
Result<void> startTierd(const Embedded& e);
// Runs `cairn-osd --rebuild` for the store with this uuid. Errors: kCanceled if that program fails;
// the program has then printed the reason itself.
Result<void> rebuildStore(const Embedded& e, const EmbeddedOsd& o, const std::string& store);
// Requires: the mount's process is not running.
Result<void> startMount(const Embedded& e);

}  // namespace cairn::tools
