// The listening socket of cairn-nbd: one passed by the service manager, a Unix socket, or a local
// TCP port. Use it before the reactor runs, or on the reactor's thread.
#pragma once

#include <memory>
#include <string>

#include "common/config/config.h"
#include "common/net/uring_network.h"

namespace cairn::nbd {

class Door {
 public:
  // Errors: kInvalid if no address is configured, or if the TCP address is not a loopback address.
  static Result<std::unique_ptr<Door>> open(UringNetwork& network, const Config& config);
  ~Door();  // removes the Unix socket if show() was not called
  Door(const Door&) = delete;
  Door& operator=(const Door&) = delete;

  [[nodiscard]] Listener& listener() { return *listener_; }
  [[nodiscard]] const std::string& name() const { return name_; }
  // open() creates a Unix socket under a temporary name. show() renames it to its final name,
  // replacing any older socket. This is a separate step so that clients connect only to a daemon
  // that is ready.
  Result<void> show();

 private:
  Door() = default;
  std::unique_ptr<Listener> listener_;
  std::string name_;           // "unix:PATH", "HOST:PORT"
  std::string hidden_, path_;  // temporary and final path of a Unix socket, until show()
};

}  // namespace cairn::nbd
