// The listening socket of cairn-nbd. There are three kinds: a socket inherited from the service
// manager, a Unix socket, and a TCP port. Use this class before the reactor runs, or on the
// reactor's thread.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "common/config/config.h"
#include "common/net/uring_network.h"

namespace cairn::nbd {

class Door {
 public:
  // Errors: kInvalid if no address is configured, or if nbd.listen is not a loopback address
  // and `unguarded` is not empty. That text says how to keep strangers out.
  static Result<std::unique_ptr<Door>> open(UringNetwork& network, const Config& config,
                                            const std::string& unguarded);
  ~Door();  // removes the Unix socket if show() was not called
  Door(const Door&) = delete;
  Door& operator=(const Door&) = delete;

  [[nodiscard]] Listener& listener() { return *listener_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  // The address of a TCP socket.
  [[nodiscard]] const std::optional<Endpoint>& address() const { return address_; }
  // True if other machines may be able to connect.
  [[nodiscard]] bool reachable() const;
  // Gives a Unix socket its final name, replacing any older socket. open() creates the socket under
  // a temporary name, so that clients do not connect before the daemon is ready.
  Result<void> show();

 private:
  Door() = default;
  std::unique_ptr<Listener> listener_;
  std::optional<Endpoint> address_;
  std::string name_;           // "unix:PATH", "HOST:PORT"
  std::string hidden_, path_;  // temporary and final path of a Unix socket, until show()
};

}  // namespace cairn::nbd
