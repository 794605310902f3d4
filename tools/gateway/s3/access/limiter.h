// Enforces the limits (limits.h) for each *tenant*: the access keys of one name, one user of a
// role, or the unsigned requests to one bucket.
//
// One reactor thread. The limiter must outlive the requests that it has admitted.
#pragma once

#include "client/core/token_bucket.h"
#include "tools/gateway/http_connection.h"
#include "tools/gateway/s3/credentials.h"
#include "tools/gateway/s3/fault.h"

namespace cairn::s3 {

class Limiter {
 public:
  // Returns the current limits of an account, or nullopt if it was removed.
  using Lookup = std::function<std::optional<Limits>(const std::string& account)>;
  Limiter(Reactor& reactor, Lookup lookup) : reactor_(reactor), lookup_(std::move(lookup)) {}

  // Waits up to a second for the turn of the connection's request, and makes the connection pace
  // the request's bodies. The arguments must outlive the call. Errors: kSlowDown.
  Task<Outcome<void>> admit(gateway::HttpConnection& http, const Account& sender,
                            const std::string& bucket);

 private:
  struct Tenant {
    Tenant(Reactor& reactor, std::string name)
        : account(std::move(name)), requests(reactor), read(reactor), write(reactor) {}
    const std::string account;
    client::TokenBucket requests, read, write;
    uint64_t running = 0, mostRunning = 0;  // requests, including those that wait
    TimePoint lastEnded = {};
  };
  class Ticket;

  void refresh(Tenant& tenant);
  void forgetIdleTenants();

  Reactor& reactor_;
  const Lookup lookup_;
  std::map<std::pair<std::string, std::string>, Tenant> tenants_;  // by account, and user or bucket
  TimePoint forgotAt_{};
};

}  // namespace cairn::s3
