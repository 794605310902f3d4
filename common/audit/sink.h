// Sends audit records as JSON lines to a syslog server over TCP, or to a file. One reactor thread,
// one send() at a time.
#pragma once

#include <optional>

#include "common/audit/record.h"
#include "common/base/env.h"
#include "common/net/network.h"

namespace cairn::audit {

struct Destination {
  std::string text;                // "syslog://HOST:PORT", or the path of a file
  std::optional<Endpoint> syslog;  // set if `text` is a syslog address
  static Result<Destination> parse(std::string text);
};

class Sink {
 public:
  // `env` must outlive the sink.
  Sink(Env& env, Destination to) : env_(env), to_(std::move(to)) {}

  // `run` is a sequence of encoded records (appendToRun() in record.h).
  //   - If the destination is a file, the records are durable when the call completes.
  //   - A syslog server acknowledges nothing, so success does not prove that the records arrived.
  //     An error can therefore mean that records of earlier, successful calls were lost too. After
  //     an error, the next call reconnects. An empty `run` only tests the connection.
  Task<Result<void>> send(std::string run);
  // If the destination is a syslog server, makes the running send() and every later send() fail.
  void stop();
  // True if the last send() failed because the server had closed the connection cleanly, without a
  // TCP reset. A server that closes with unread data causes a reset. So a clean close shows that
  // the server had read all the data that had reached it.
  [[nodiscard]] bool closedInOrder() const { return closedInOrder_; }

 private:
  Task<Result<void>> toSyslog(std::string lines);

  Env& env_;
  const Destination to_;
  std::unique_ptr<Stream> stream_;
  bool stopped_ = false, closedInOrder_ = false;
};

}  // namespace cairn::audit
