// The options of a connection: those of a mount that have a meaning without a kernel.
#pragma once

#include <string>

#include "client/api/context.h"
#include "client/api/outcome.h"
#include "client/core/filesystem.h"

namespace cairn::api {

// Parses "a,b=c,...". Applies the library's part to `c`, and returns the part for client/core.
// `host` is the name of this machine. Requires: c.timeout is set. Blocks.
Outcome<client::Options> takeOptions(Context& c, const std::string& text, const std::string& host);

}  // namespace cairn::api
