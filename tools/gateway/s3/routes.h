// Chooses the operation for a request. Pure; any thread.
#pragma once

#include "tools/gateway/s3/call.h"

namespace cairn::s3 {

struct Route {
  enum Level : uint8_t { kService, kBucket, kObject };
  std::string_view method;
  Level level;
  // The query parameters that select the operation: sorted, and joined by '&'.
  std::string_view selectors;
  Operation* operation;
  std::string_view name;  // in metrics
  bool copies = false;    // the request has the header x-amz-copy-source
};

// Errors: kNotImplemented if the request has a parameter or a header that asks for an unsupported
// feature. Ignoring the parameter or header would be unsafe: "PUT /bucket/key?acl" would overwrite
// the object.
Outcome<const Route*> routeOf(const Request& request);

}  // namespace cairn::s3
