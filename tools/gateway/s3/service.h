// Serves the S3 protocol on a directory of the filesystem. Each subdirectory is a bucket. One
// reactor thread. Call close() before the object is destroyed.
#pragma once

#include <string>

#include "tools/gateway/s3/routes.h"
#include "tools/gateway/s3/sweep.h"

namespace cairn::s3 {

class Service {
 public:
  // `root` is the directory's path in the filesystem. `env` and `fs` must outlive the service.
  Service(Env& env, client::Filesystem& fs, std::string root, Credentials credentials);

  // Looks the directory up, so that a wrong path is reported at startup.
  Task<Result<void>> open();
  // Applies the lifecycle rules in repeated sweeps (sweep.h), until stop() is called. The first
  // sweep starts now. `pause` is the time from the end of one sweep to the start of the next.
  void startSweeps(Duration pause) { sweeper_.spawn(keepSweeping(pause)); }
  // Replies to the connection's current request.
  Task<void> serve(gateway::HttpConnection& http);
  Result<void> health() { return credentials_.health(); }
  // Makes requests stop waiting for locks, because another gateway may hold a lock for a long time.
  void stop();
  // Requires: stop() was called, and no serve() is running.
  Task<void> close();

 private:
  Task<Outcome<Attr>> findRoot(Store& store);
  Task<void> keepSweeping(Duration pause);
  Task<Outcome<void>> sweep(SweepProbe& probe);
  Task<Outcome<void>> answer(gateway::HttpConnection& http);
  Task<Outcome<void>> perform(const Route& route, gateway::HttpConnection& http,
                              const Request& request, Sender& sender);

  Env& env_;
  client::Filesystem& fs_;
  const std::string root_;
  Credentials credentials_;
  PausedListings listings_;
  Pending pending_;
  Event stopped_;
  TaskScope sweeper_;
  uint64_t& refused_;  // a metric
};

}  // namespace cairn::s3
