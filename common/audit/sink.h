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

  // For a file, the records are durable on completion. A syslog server acknowledges nothing, so
  // after an error the records of earlier calls may be lost too. The next call reconnects. An empty
  // `run` tests the connection.
  Task<Result<void>> send(std::string run);
  // Ends a send() that waits for a slow server.
  void stop();
  // True if the last send() failed because the server had closed the connection cleanly. A clean
  // close means that the server read all the data that it received.
  [[nodiscard]] bool closedInOrder() const { return closedInOrder_; }

 private:
  Task<Result<void>> toSyslog(std::string lines);

  Env& env_;
  const Destination to_;
  std::unique_ptr<Stream> stream_;
  bool stopped_ = false, closedInOrder_ = false;
};

}  // namespace cairn::audit
