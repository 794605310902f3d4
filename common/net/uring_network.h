// TCP over a UringReactor: IPv4, IPv6 and names. Use it on the reactor's thread. The reactor must
// outlive the UringNetwork, its streams and its listeners. Streams and listeners may outlive the
// UringNetwork.
//
// connect() tries the addresses of a name in the resolver's order until one answers. `timeout`
// limits the total time of these attempts. It does not limit the name look-up, which runs on the
// reactor's thread pool. Streams use TCP_NODELAY, because every message is written whole. They also
// use keepalive, which detects a vanished peer machine within a minute. No operation here makes
// anything durable.
#pragma once

#include "common/net/network.h"
#include "common/reactor/uring_reactor.h"

namespace cairn {

class UringNetwork final : public Network {
 public:
  explicit UringNetwork(UringReactor& reactor) : reactor_(reactor) {}

  Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) override;
  // Call only at start-up, because it can block the thread. It blocks for a lookup if `at` has a
  // host name instead of the usual numeric address. It also retries for up to a second if the port
  // is in use, because a process that was just killed may still hold the port.
  Result<std::unique_ptr<Listener>> listen(Endpoint at) override;
  // Takes over a socket that is already listening: a Unix socket, or a socket passed by the service
  // manager.
  std::unique_ptr<Listener> adopt(int fd, std::string name);

 private:
  UringReactor& reactor_;
};

}  // namespace cairn
