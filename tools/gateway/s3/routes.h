// Chooses the operation for a request. Pure; any thread.
#pragma once

#include "tools/gateway/s3/call.h"

namespace cairn::s3 {

struct Route {
  enum Level : uint8_t { kService, kBucket, kObject };
  // kCopy: the request has the header x-amz-copy-source. kForm: it comes from an HTML form.
  enum Variant : uint8_t { kPlain, kCopy, kForm };
  std::string_view method;
  Level level;
  // The query parameters that select the operation: sorted, and joined by '&'.
  std::string_view selectors;
  Operation* operation;
  Action action;          // in policies
  std::string_view name;  // in metrics
  Variant variant = kPlain;
};

// Errors: kNotImplemented if the request has a parameter or a header that asks for an unsupported
// feature. Ignoring the parameter or header would be unsafe: "PUT /bucket/key?new" would overwrite
// the object.
Outcome<const Route*> routeOf(const Request& request, bool anonymous);

}  // namespace cairn::s3
