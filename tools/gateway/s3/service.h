// Serves the S3 protocol on a directory of the filesystem. Each subdirectory is a bucket. One
// reactor thread. Call close() before the object is destroyed.
#pragma once

#include <string>

#include "tools/gateway/s3/routes.h"

namespace cairn::s3 {

class Service {
 public:
  // `root` is the directory's path in the filesystem. `env` and `fs` must outlive the service.
  Service(Env& env, client::Filesystem& fs, std::string root, Credentials credentials);

  // Looks the directory up, so that a wrong path is reported at startup.
  Task<Result<void>> open();
  // Replies to the connection's current request.
  Task<void> serve(gateway::HttpConnection& http);
  Result<void> health() { return credentials_.health(); }
  // Makes requests stop waiting for locks, because another gateway may hold a lock for a long time.
  void stop();
  // Requires: no serve() is running.
  Task<void> close() { return pending_.closes.join(); }

 private:
  Task<Outcome<Attr>> findRoot(Store& store);
  Task<Outcome<void>> answer(gateway::HttpConnection& http);
  Task<Outcome<void>> perform(const Route& route, gateway::HttpConnection& http,
                              const Request& request, Sender& sender);

  Env& env_;
  client::Filesystem& fs_;
  const std::string root_;
  Credentials credentials_;
  PausedListings listings_;
  Pending pending_;
  uint64_t& refused_;  // a metric
};

}  // namespace cairn::s3
