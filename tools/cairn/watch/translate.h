// Turns audit records into changes (README.md). Pure; any thread.
#pragma once

#include "tools/cairn/watch/position.h"

namespace cairn::tools::watch {

// Appends the changes of `record` to `position.undelivered`, and updates `position.pending`.
void translate(const audit::Record& record, Position& position);

// Removes the pending files that are no longer open, and appends their changes.
void finishPending(Position& position);

}  // namespace cairn::tools::watch
