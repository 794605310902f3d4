#include "tools/cairn/metrics_port.h"

#include <netdb.h>
#include <sys/socket.h>

#include "common/base/owned_fd.h"
#include "common/logging/log.h"
#include "common/reactor/reactor.h"

namespace cairn::tools {

bool canListen(const Endpoint& at, int flags) {
  addrinfo hints{}, *found = nullptr;
  hints.ai_flags = flags | AI_PASSIVE;
  hints.ai_socktype = SOCK_STREAM;
  const char* host = at.host.empty() ? nullptr : at.host.c_str();
  if (::getaddrinfo(host, std::to_string(at.port).c_str(), &hints, &found) != 0) return false;
  const OwnedFd trial(::socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  const bool bound = ::setsockopt(trial.fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
                     ::bind(trial.fd, found->ai_addr, found->ai_addrlen) == 0;
  ::freeaddrinfo(found);
  return bound;
}

MetricsPort::MetricsPort(Env& env, std::optional<Endpoint> at, std::function<Result<void>()> health)
    : env_(env), at_(std::move(at)) {
  if (at_) server_.emplace(env, *at_).setHealth(std::move(health));
}

Result<void> MetricsPort::open() {
  const auto started = server_ ? server_->start() : Result<void>{};
  if (started) return {};
  return fail(started.error().code, "metrics_listen: " + started.error().message);
}

void MetricsPort::openWhenFree() {
  if (server_) scope_.spawn(awaitPort());
}

// A crashed process keeps its port while it dumps core, or waits for a page of the mount. No event
// reports that a port has become free.
Task<void> MetricsPort::awaitPort() {
  for (bool first = true; !closing_.isSet(); first = false) {
    // With a busy port, open() would block the reactor for a second.
    bool usable = false;
    co_await offloaded(env_.reactor, [&] { usable = canListen(*at_); });
    if (usable && open()) co_return;
    if (first)
      env_.log.warning(
          "metrics_listen is in use, or is not available on this machine: the mount has no metrics "
          "until that changes",
          {{"at", at_->text()}});
    co_await closing_.waitFor(1s);
  }
}

Task<void> MetricsPort::close() {
  closing_.set();
  co_await scope_.join();
  if (server_) co_await server_->close();
}

}  // namespace cairn::tools
