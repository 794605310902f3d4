// The CORS rules of a bucket. They tell a browser which web sites may send requests to the bucket
// and read the replies. They give no right: the gateway checks those requests like all others.
// Pure; any thread.
#pragma once

#include "tools/gateway/s3/request.h"

namespace cairn::s3 {

struct Cors {
  struct Rule {
    std::vector<std::string> origins, methods, headers, exposed = {};
    std::optional<uint64_t> maxAgeSeconds = {};
    std::string id = {};
  };

  // Parses the body of PutBucketCors. Errors: kMalformedXml, kInvalidRequest.
  static Outcome<Cors> parse(std::string_view xml);
  // The reply to GetBucketCors, which is also the stored form.
  [[nodiscard]] std::string document() const;

  // The headers to add to any reply to `request`, even to an error.
  [[nodiscard]] HttpFields fieldsFor(const Request& request) const;
  // The headers of the reply to a *preflight*: an OPTIONS request in which a browser asks whether
  // it may send another request. Errors: kCorsForbidden if no rule matches; kInvalidRequest.
  [[nodiscard]] Outcome<HttpFields> preflight(const Request& request) const;

  std::vector<Rule> rules;  // the first matching rule applies
};

}  // namespace cairn::s3
