// TCP over a UringReactor: IPv4, IPv6 and names. Use it on the reactor's thread. The reactor must
// outlive the UringNetwork, its streams and its listeners. Streams and listeners may outlive the
// UringNetwork.
//
// connect() tries the addresses of a name in the resolver's order until one address answers.
// Each attempt except the last gets half of the remaining `timeout`, so a silent address leaves
// time to try the others. The name look-up runs on the reactor's thread pool, and has no time
// limit.
//
// Streams use TCP_NODELAY: callers write each message whole, so waiting for more bytes gains
// nothing. Streams also use keepalive, which detects within a minute that the peer's machine has
// vanished. No operation here makes anything durable.
#pragma once

#include "common/net/network.h"
#include "common/reactor/uring_reactor.h"

namespace cairn {

struct SocketAddress;

class UringNetwork final : public Network {
 public:
  explicit UringNetwork(UringReactor& reactor) : reactor_(reactor) {}

  Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) override;
  // The part of connect() after the look-up of `to`. An error names each address and its failure.
  Task<Result<std::unique_ptr<Stream>>> connectToAny(Endpoint to,
                                                     std::vector<SocketAddress> addresses,
                                                     Duration timeout);
  // Call this only at start-up, because it can block the thread in two cases:
  //   - `at` has a host name instead of the usual numeric address. The call waits for the look-up.
  //   - The port is in use. The call retries for up to a second, because a process that was just
  //     killed may still hold the port.
  Result<std::unique_ptr<Listener>> listen(Endpoint at) override;
  // Takes over a socket that is already listening: a Unix socket, or a socket passed by the service
  // manager.
  std::unique_ptr<Listener> adopt(int fd, std::string name);

 private:
  UringReactor& reactor_;
};

}  // namespace cairn
