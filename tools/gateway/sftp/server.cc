#include "tools/gateway/sftp/server.h"

#include "common/metrics/metrics.h"
#include "tools/gateway/sftp/connection.h"

namespace cairn::sftp {

namespace {
constexpr size_t kMostGuests = 128;  // connections that have not signed in
}  // namespace

Server::Server(Env& env, client::Filesystem& fs, Options options, share::Users users,
               Observer observer)
    : env_(env),
      fs_(fs),
      options_(std::move(options)),
      users_(std::move(users)),
      observer_(std::move(observer)),
      refused_(env.metrics.counter(
          "sftp_sign_ins_refused",
          "SFTP passwords that were refused, and connections without a fitting key")),
      portClosed_(env.reactor),
      drained_(env.reactor),
      tasks_(env.reactor) {}

Task<Result<void>> Server::start() {
  const share::Root root{options_.root, "gateway.sftp_root"};
  CO_TRY(co_await share::checkRoot(fs_, tasks_, root));
  auto listener = env_.network.listen(options_.at);
  CO_TRY(listener);
  listener_ = std::move(*listener);
  tasks_.spawn(acceptLoop());
  co_return Result<void>{};
}

void Server::closePort() {
  portClosed_.set();
  if (listener_) listener_->close();
}

Task<size_t> Server::drain(TimePoint deadline) {
  closePort();
  for (Connection* connection : connections_) connection->drain();
  if (!connections_.empty()) co_await drained_.waitFor(deadline - env_.reactor.now());
  co_return connections_.size();
}

Task<void> Server::close() {
  closePort();
  for (Connection* connection : connections_) connection->cut();
  return tasks_.join();
}

Task<void> Server::acceptLoop() {
  while (!portClosed_.isSet()) {
    auto stream = co_await listener_->accept();
    if (stream) {
      // A guest has 2 s to sign in, so that the clients of a crowd do not push each other out.
      while (connections_.size() - signedIn_.size() >= kMostGuests && !portClosed_.isSet()) {
        if (lobby_.size() >= kMostGuests) lobby_.evictOne(env_.reactor.now() - 2s);
        co_await portClosed_.waitFor(5ms);
      }
      tasks_.spawn(serve(std::move(*stream)));
    } else if (!portClosed_.isSet()) {
      env_.log.warning("accept failed", {{"reason", stream.error().text()}});
      co_await portClosed_.waitFor(1s);
    }
  }
}

Task<void> Server::serve(std::unique_ptr<Stream> stream) {
  if (portClosed_.isSet()) co_return;
  Connection connection(*this, *stream);
  connections_.insert(&connection);
  co_await connection.run();
  connections_.erase(&connection);
  if (portClosed_.isSet() && connections_.empty()) drained_.set();
}

}  // namespace cairn::sftp
