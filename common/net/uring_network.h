// TCP over a UringReactor: IPv4, IPv6 and names. Thread and lifetime: as the reactor, which
// outlives it; streams and listeners may outlive the UringNetwork object, not the reactor.
//
// connect() tries the addresses of a name in the resolver's order until one answers; `timeout`
// bounds the attempts together, not the look-up of a name, which runs on the reactor's pool.
// Streams have TCP_NODELAY set, because every message is written whole, and keepalive, so that a
// peer whose machine vanished is noticed within a minute. No operation here makes anything durable.
#pragma once

#include "common/net/network.h"
#include "common/reactor/uring_reactor.h"

namespace cairn {

class UringNetwork final : public Network {
 public:
  explicit UringNetwork(UringReactor& reactor) : reactor_(reactor) {}

  Task<Result<std::unique_ptr<Stream>>> connect(Endpoint to, Duration timeout) override;
  // For start-up. Blocks during a name lookup (the host is usually a literal), and for up to a
  // second while a killed predecessor still holds the port.
  Result<std::unique_ptr<Listener>> listen(Endpoint at) override;
  // Takes over a socket that listens already: a Unix socket, or one of the service manager.
  std::unique_ptr<Listener> adopt(int fd, std::string name);

 private:
  UringReactor& reactor_;
};

}  // namespace cairn
