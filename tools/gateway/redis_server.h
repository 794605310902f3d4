// Serves key-value views to Redis clients. One reactor thread. Call close() before the object is
// destroyed.
#pragma once

#include <set>

#include "common/net/network.h"
#include "tools/gateway/redis_views.h"

namespace cairn::gateway {

class RedisServer {
 public:
  // `token` is the password that clients must send with AUTH. `env` and `fs` must outlive the
  // server.
  RedisServer(Env& env, client::Filesystem& fs, std::string token);

  // Starts to listen at `at`. `paths` names the views to serve, separated by commas (see
  // RedisViews::open). Returns `at` with the port that was actually bound. Errors: kBusy if the
  // port is in use.
  Task<Result<Endpoint>> start(Endpoint at, std::string paths);
  // Replies to the running requests, then closes the connections.
  Task<void> close();

 private:
  class Connection;
  Task<void> acceptLoop();
  Task<void> serve(std::unique_ptr<Stream> stream);

  Env& env_;
  const std::string token_;
  RedisViews views_;
  std::unique_ptr<Listener> listener_;
  std::set<Connection*> connections_;
  Event stopped_;
  TaskScope tasks_;
};

}  // namespace cairn::gateway
