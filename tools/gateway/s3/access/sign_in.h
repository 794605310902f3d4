// Exchanges an identity token for a temporary key. The request is AssumeRoleWithWebIdentity of
// Amazon's Security Token Service (STS), which S3 clients send by themselves. One reactor thread.
#pragma once

#include "tools/gateway/http_connection.h"
#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/request.h"

namespace cairn::s3 {

class ProviderKeys;

class SignIn {
 public:
  // Both arguments must outlive this object.
  SignIn(Env& env, Credentials& credentials);
  ~SignIn();

  // True if the request is meant for STS, not for S3.
  static bool handles(const Request& request);
  // Always replies.
  Task<void> serve(gateway::HttpConnection& http, Request request);

 private:
  Task<Outcome<std::string>> exchange(gateway::HttpConnection& http, Request& request);

  Env& env_;
  Credentials& credentials_;
  const std::unique_ptr<ProviderKeys> providerKeys_;
  uint64_t& refused_;  // a metric
};

}  // namespace cairn::s3
