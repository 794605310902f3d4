// Serves a *visit*: one request to the website of a bucket. One reactor thread.
#pragma once

#include "tools/gateway/http_connection.h"
#include "tools/gateway/s3/access/rule_cache.h"

namespace cairn::s3 {

// The host names the bucket: it is BUCKET.`domain`, or else BUCKET. The whole path is the key.
// `domain` is in lower case, and may be empty. Errors: kInvalidArgument, kMethodNotAllowed.
Outcome<Request> parseVisit(const gateway::HttpHead& head, const std::string& domain);

// Replies with a page, a redirect or the error document, or returns a fault. `named` is the
// request's bucket. The arguments must outlive the task.
Task<Outcome<void>> answerVisit(gateway::HttpConnection& http, const Request& request,
                                const NamedBucket& named, bool tls);

// Sends `fault` as an HTML page. If the reply has already begun, sends nothing: the connection then
// closes, and the visitor sees a short body.
Task<void> replyErrorPage(Env& env, gateway::HttpConnection& http, Fault fault);

}  // namespace cairn::s3
