// An HTTP client that fetches and posts small documents. Any thread.
#pragma once

#include <atomic>
#include <functional>
#include <string>

#include "common/base/result.h"

namespace cairn::gateway {

// True for a well-formed http or https URL.
bool isHttpUrl(const std::string& url);
// True for an https URL, and for an http URL with a loopback address.
bool isSafeUrl(const std::string& url);

// Returns the document at an http, https or file URL. Blocks for up to 5 s, takes at most 1 MiB,
// and follows no redirection. If `caFile` is not empty, the certificates in that file replace the
// system's authorities. Errors: kUnavailable.
Result<std::string> download(const std::string& url, const std::string& caFile);

// True if the HTTP status means that the server refuses this document, but may accept others.
bool rejectsDocument(long status);

// Returns a function that posts JSON to `url`, with `token` as a bearer token unless it is empty.
// The function keeps its connection, serves one thread at a time, and blocks for up to 30 s.
// Only a 2xx status is a success. Errors: `rejection` if rejectsDocument(), else kUnavailable.
// If `canceled` is given, it must outlive the function. Setting it ends a call in about a second.
std::function<Result<void>(const std::string& json)> jsonPoster(
    const std::string& url, const std::string& caFile, const std::string& token,
    const std::atomic<bool>* canceled = nullptr, Errc rejection = Errc::kUnavailable);

}  // namespace cairn::gateway
