// Decides whether the sender of one request may perform an action. The decision combines the
// sender's own rights (credentials.h) with the bucket's policy. Pure; any thread.
#pragma once

#include "tools/gateway/s3/access/rule_cache.h"
#include "tools/gateway/s3/credentials.h"

namespace cairn::s3 {

struct Rights {
  const Account& account;
  const Request& request;
  std::string address;  // of the client, without the port
  bool tls = false;
  bool signedV4 = false;

  // Checks `action` on the request's own bucket and key, and the actions that its headers imply.
  // This does not cover the source of a copy, or the keys in the body of DeleteObjects.
  // Errors of both functions: kAccessDenied.
  [[nodiscard]] Outcome<void> checkRequest(const NamedBucket& bucket, Action action) const;
  // `key` is empty for an action on the bucket. If `byVersion` is true, the sender needs the
  // action's variant for versions, such as GetObjectVersion for GetObject. A denial of either
  // action then applies. Only checkRequest() enforces `account.readOnly`.
  [[nodiscard]] Outcome<void> check(const NamedBucket& bucket, Action action,
                                    const std::string& key = "", bool byVersion = false) const;
};

}  // namespace cairn::s3
