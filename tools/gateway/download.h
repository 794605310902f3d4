// Fetches small documents from other servers. Any thread.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn::gateway {

// True for an https URL, and for an http URL with a loopback address.
bool isSafeUrl(const std::string& url);

// Returns the document at an http, https or file URL. Blocks for up to 5 s, takes at most 1 MiB,
// and follows no redirection. If `caFile` is not empty, the certificates in that file replace the
// system's authorities. Errors: kUnavailable.
Result<std::string> download(const std::string& url, const std::string& caFile);

}  // namespace cairn::gateway
