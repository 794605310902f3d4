// Hands changes to standard output, a command or a webhook.
#pragma once

#include <functional>

#include "tools/cairn/watch/change.h"
#include "tools/cairn/watch/options.h"

namespace cairn::tools::watch {

// Makes one attempt, and blocks. Errors: kUnavailable if the attempt must be repeated.
using Receiver = std::function<Result<void>(const Change&, const std::string& message)>;

// `options` must outlive the receiver.
Result<Receiver> makeReceiver(const Options& options);

}  // namespace cairn::tools::watch
