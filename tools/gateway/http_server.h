// An HTTP/1.1 server for programs that send data. It supports keep-alive, Content-Length and
// chunked encoding. It limits the total memory of all bodies, and does not trust the peer.
//
// One reactor thread. Call close() before the server is destroyed.
#pragma once

#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/env.h"
#include "common/net/network.h"
#include "common/reactor/sync.h"

namespace cairn::gateway {

inline constexpr size_t kMaxHeadBytes = 16 * kKiB;
inline constexpr size_t kMaxBodyBytes = 32 * kMiB;

struct HttpHead {
  std::string method, path;  // the path without its query
  struct Field {
    std::string name, value;  // the name in lower case
  };
  std::vector<Field> fields;
  bool keepAlive = true;
  // Empty if the field is absent.
  [[nodiscard]] std::string_view field(std::string_view name) const;
};
// `text` is the request up to the blank line after its headers.
// Errors: kInvalid, with the reason.
Result<HttpHead> parseHttpHead(std::string_view text);

struct HttpAnswer {
  int status = 200;
  std::string body = {};
  std::string type = "text/plain; charset=utf-8";
  std::string encoding = {};  // the value of Content-Encoding; empty: no such header
};

class HttpServer {
 public:
  struct Hooks {
    // Called before the body is read. To admit the request, return an answer with `status` 0. To
    // refuse it, return any other answer; the server sends that answer to the client.
    std::function<HttpAnswer(const HttpHead&)> admit;
    std::function<Task<HttpAnswer>(HttpHead, std::string body)> answer;
  };
  // The objects that `env` refers to must outlive the server.
  HttpServer(const Env& env, Endpoint at, Hooks hooks);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Errors: kBusy if the port is in use.
  Result<void> start();
  // Completes the requests that are being handled, and accepts no new ones.
  Task<void> close();
  [[nodiscard]] uint16_t port() const { return listener_ ? listener_->port() : 0; }

 private:
  class Connection;
  Task<void> acceptLoop();
  Task<void> serve(std::unique_ptr<Stream> stream);

  Env env_;
  const Endpoint at_;
  const Hooks hooks_;
  std::unique_ptr<Listener> listener_;
  std::list<Connection*> connections_;
  // `slots_` limits the number of connections; `memory_` limits the total bytes of request bodies.
  Semaphore slots_, memory_;
  Event stopped_;
  TaskScope tasks_;
};

}  // namespace cairn::gateway
