// Serves two requests of Amazon's Security Token Service (STS). AssumeRoleWithWebIdentity exchanges
// an identity token for a temporary key. GetCallerIdentity returns a key's owner. One reactor
// thread.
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
  Task<Outcome<std::string>> answer(gateway::HttpConnection& http, Request request);
  Task<Outcome<std::string>> exchange(const Request& request, gateway::HttpConnection& http);

  Env& env_;
  Credentials& credentials_;
  const std::unique_ptr<ProviderKeys> providerKeys_;
  uint64_t& refused_;  // a metric
};

}  // namespace cairn::s3
