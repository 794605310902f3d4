#include "tools/gateway/redis_server.h"

#include "common/logging/log.h"
#include "tools/gateway/redis_session.h"

namespace cairn::gateway {

namespace {
constexpr size_t kMaxRedisConnections = 4096;
constexpr size_t kRedisReadBytes = 16 * kKiB;
// A client can send a whole pipeline before it reads a reply, so unsent replies may gather.
constexpr size_t kMaxUnsentBytes = 64 * kMiB;
constexpr Duration kAuthTime = 30s, kLastRepliesTime = 2s;
}  // namespace

class RedisServer::Connection final : private Timer {
 public:
  Connection(RedisServer& server, Stream& stream)
      : Timer(server.env_.reactor),
        server_(server),
        stream_(stream),
        session_(server.env_, server.views_, server.token_),
        sender_(server.env_.reactor) {}

  Task<void> talk() {
    within(kAuthTime);
    if (server_.connections_.size() > kMaxRedisConnections)
      send("-ERR max number of clients reached\r\n");
    else
      co_await answerRequests();
    if (server_.stopped_.isSet()) within(kLastRepliesTime);
    co_await sender_.join();
  }

  void end() {
    if (!answering_) within(sender_.size() == 0 ? 0s : kLastRepliesTime);
  }

 private:
  void within(Duration time) { arm(server_.env_.reactor.now() + time); }
  void fire() override { stream_.shutdown(); }

  Task<void> answerRequests() {
    const Buffer received = server_.env_.buffers.get(kRedisReadBytes);
    const iovec part = received.iov();
    std::string in;
    while (!session_.ended() && !server_.stopped_.isSet()) {
      std::string_view rest = in;
      answering_ = true;
      if (!in.empty()) send(co_await session_.answer(rest));
      answering_ = false;
      if (session_.authenticated()) disarm();
      if (server_.stopped_.isSet()) break;
      if (rest.size() < in.size() || session_.ended()) {
        in = std::string(rest);
        if (unsent_.size() > (session_.authenticated() ? kMaxUnsentBytes : 0))
          co_await sender_.join();
        continue;
      }
      const auto bytes = co_await stream_.read({&part, 1});
      if (bytes.value_or(0) == 0) break;
      in.append(reinterpret_cast<const char*>(received.data()), *bytes);
    }
  }

  void send(const std::string& replies) {
    unsent_ += replies;
    if (!unsent_.empty() && sender_.size() == 0) sender_.spawn(drain());
  }

  Task<void> drain() {
    while (!unsent_.empty()) {
      std::string bytes = std::exchange(unsent_, {});
      const iovec part{bytes.data(), bytes.size()};
      if (!co_await stream_.write({&part, 1})) stream_.shutdown();
    }
  }

  RedisServer& server_;
  Stream& stream_;
  RedisSession session_;
  std::string unsent_;
  TaskScope sender_;
  bool answering_ = false;
};

RedisServer::RedisServer(Env& env, client::Filesystem& fs, std::string token)
    : env_(env),
      token_(std::move(token)),
      views_(env, fs),
      stopped_(env.reactor),
      tasks_(env.reactor) {}

Task<Result<Endpoint>> RedisServer::start(Endpoint at, std::string paths) {
  CO_TRY(co_await views_.open(std::move(paths)));
  auto listener = env_.network.listen(at);
  CO_TRY(listener);
  listener_ = std::move(*listener);
  tasks_.spawn(acceptLoop());
  co_return Endpoint{at.host, listener_->port()};
}

Task<void> RedisServer::close() {
  stopped_.set();
  if (listener_) listener_->close();
  for (Connection* connection : connections_) connection->end();
  co_await tasks_.join();
  co_await views_.close();
}

Task<void> RedisServer::acceptLoop() {
  while (!stopped_.isSet()) {
    auto stream = co_await listener_->accept();
    if (stream) {
      tasks_.spawn(serve(std::move(*stream)));
    } else if (!stopped_.isSet()) {
      env_.log.warning("accept failed", {{"reason", stream.error().text()}});
      co_await stopped_.waitFor(100ms);
    }
  }
}

Task<void> RedisServer::serve(std::unique_ptr<Stream> stream) {
  Connection connection(*this, *stream);
  connections_.insert(&connection);
  co_await connection.talk();
  connections_.erase(&connection);
  stream->shutdown();
}

}  // namespace cairn::gateway
