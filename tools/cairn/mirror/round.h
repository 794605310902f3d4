// A *round* is one update of a mirror's target from its source (README.md). This file implements
// the source's part.
#pragma once

#include "tools/cairn/mirror/link.h"
#include "tools/cairn/mirror/side.h"

namespace cairn::tools::mirror {

// Brings the target up to date. Returns the name of the snapshot that was sent, or "" if nothing
// had changed. When the call returns, the sent snapshot is durable on the target. Requires: the
// caller holds the ledger's lock.
Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId,
                                    Settings settings);

}  // namespace cairn::tools::mirror
