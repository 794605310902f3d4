// Serves the connection of one NBD client. After the negotiation, requests run concurrently, and
// their replies may be sent in any order. One reactor thread. The constructor's references
// must outlive run().
#pragma once

#include <array>
#include <functional>
#include <memory>

#include "common/metrics/metrics.h"
#include "common/net/stream_reader.h"
#include "tools/nbd/gate.h"
#include "tools/nbd/handshake.h"
#include "tools/nbd/outbox.h"
#include "tools/nbd/volume.h"

namespace cairn::nbd {

class Connection {
 public:
  // `what.size` is ignored; run() gets the size from the volume. run() awaits `beforeServing` just
  // before it sends the last reply of the negotiation. That reply allows the client to send
  // requests. `secured` is null without TLS. With TLS it is the result of Gate::admit(), and
  // `stream` must be `secured->stream`. `arrivals` counts the clients that have reached the end of
  // the negotiation. All connections share it, and each call of `beforeServing` must increase it.
  Connection(Env& env, Volume& volume, Stream& stream, const Secured* secured, Export what,
             const uint64_t& arrivals, std::function<Task<void>(const Connection&)> beforeServing);
  ~Connection();
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  // Serves until the client disconnects or shutdown() is called. Then waits until all started
  // requests have finished.
  Task<void> run();
  // Closes the connection. Requests that have not started are dropped.
  void shutdown();
  // Like shutdown(), but first replies to the started requests.
  void finish();
  [[nodiscard]] bool over() const { return over_; }
  [[nodiscard]] bool peerGone() const { return over_ || stream_.peerGone(); }

 private:
  struct Request;
  using Reply = Outbox::Message;
  Task<Result<bool>> negotiate(Handshake& handshake);
  Task<Result<void>> transmit();
  Task<void> handle(Request request);
  Task<void> answer(Request request);
  Task<bool> stillOpen(uint64_t arrivals);
  Task<void> sendFirstByte();
  Task<Result<void>> perform(Request& request, Reply& reply);
  [[nodiscard]] Result<void> check(const Request& request) const;
  Task<void> send(Reply reply);
  Task<Result<void>> sendText(const std::string& text);

  Env& env_;
  Volume& volume_;
  Stream& stream_;
  const Secured* const secured_;
  Export export_;
  const std::function<Task<void>(const Connection&)> beforeServing_;
  std::array<OpMetrics*, 9> ops_;  // by Command; the last is for all higher numbers
  StreamReader in_;
  std::shared_ptr<client::Handle> reader_;
  bool structured_ = false, allocation_ = false;
  bool over_ = false;
  size_t begun_ = 0;  // requests in progress
  Outbox out_;

  // For stillOpen(), which only TLS over TCP uses.
  const bool remote_;
  const uint64_t& arrivals_;
  uint64_t openAt_ = 0;  // the value of `arrivals_` when the connection was last known to be open
  AsyncMutex asking_;
  bool firstByteSent_ = false;  // of the next reply

  TaskScope scope_;
};

}  // namespace cairn::nbd
