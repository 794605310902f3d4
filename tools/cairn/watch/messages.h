// Filters changes, and formats them as cairn-watch(7) describes. Pure; any thread.
#pragma once

#include "tools/cairn/watch/change.h"
#include "tools/cairn/watch/options.h"

namespace cairn::tools::watch {

// One line without a line feed: text, JSON or an S3 notification. Empty if `options` leave the
// change out.
std::string messageOf(const Change& change, const Options& options);

}  // namespace cairn::tools::watch
