// An HTTP server for browsers, curl and Prometheus: GET /metrics (Prometheus text format 0.0.4) and
// GET /healthz ("ok", or 503 and the reason). HTTP/1.1, one request per connection.
//
// A daemon owns the server, and makes all calls on the reactor's thread. Peers are not trusted. A
// request is limited to 8 KiB and ten seconds. If 64 connections are open and another arrives, the
// server closes the oldest. A malformed request gets status 400, and its connection is closed.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "common/base/env.h"
#include "common/net/network.h"
#include "common/reactor/sync.h"

namespace cairn {

inline constexpr size_t kMaxHttpRequestBytes = 8 * kKiB;

// The first line of a request. The response does not depend on the rest of the request.
struct HttpRequest {
  std::string_view method;
  std::string_view path;  // without the query
};
// `head` is the text of a request up to the blank line that ends the headers. The function is pure,
// so that it can be fuzzed. A syntax error gives kInvalid with a description. The result points
// into `head`.
Result<HttpRequest> parseHttpRequest(std::string_view head);

class MetricsServer {
 public:
  // The objects that `env` refers to must outlive the server.
  MetricsServer(const Env& env, Endpoint at);
  ~MetricsServer();  // requires: close() has completed, or start() never succeeded
  MetricsServer(const MetricsServer&) = delete;
  MetricsServer& operator=(const MetricsServer&) = delete;

  // Sets the check that runs for each /healthz request. The response is "ok", or the text of the
  // check's error. Without a check, the response is "ok".
  void setHealth(std::function<Result<void>()> health) { health_ = std::move(health); }
  // Starts to listen and serve. Fails with kBusy if the port is in use; the message names the port.
  Result<void> start();
  // Closes all connections, and waits until the tasks that serve them have ended. May be called
  // more than once.
  Task<void> close();
  // The listening port. If port 0 was requested, this is the port that start() picked.
  [[nodiscard]] uint16_t port() const;

 private:
  struct Connection;
  Task<void> acceptLoop();
  Task<void> serve(std::unique_ptr<Stream> stream);
  Task<void> talk(Stream& stream);
  [[nodiscard]] std::string answer(std::string_view head) const;

  Env env_;
  Endpoint at_;
  std::function<Result<void>()> health_;
  std::unique_ptr<Listener> listener_;
  std::list<Connection*> connections_;  // those being served; each removes itself
  Semaphore slots_;
  Event stopped_;
  TaskScope tasks_;
};

}  // namespace cairn
