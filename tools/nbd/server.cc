#include "tools/nbd/server.h"

#include <poll.h>

#include <algorithm>

#include "common/logging/log.h"
#include "common/net/stream_socket.h"
#include "tools/nbd/deadline.h"
#include "tools/nbd/nvme/subsystem.h"
#include "tools/nbd/vhost/hypervisor.h"

namespace cairn::nbd {

namespace {
constexpr size_t kMaxClients = 16;
constexpr Duration kRetryEvery = 500ms, kAnswerHypervisorAfter = 500ms;
// How long a shutdown waits for unreachable servers and stalled clients.
constexpr Duration kPatience = 30s;

Task<void> warnIfSilent(Env& env, Event& spoke) {
  if (!co_await spoke.waitFor(kNegotiateWithin))
    env.log.warning(
        "a client is silent",
        {{"reason",
          "it is a paused or starting QEMU, or an NBD client, which this export does not serve"}});
}
}  // namespace

Server::Server(Env& env, VolumeOptions options, std::string name, Listener& listener,
               Protocol protocol, std::optional<tls::Acceptor> tls, nvme::Access hosts,
               Event& stopping)
    : env_(env),
      options_(std::move(options)),
      name_(std::move(name)),
      listener_(listener),
      protocol_(protocol),
      hosts_(std::move(hosts)),
      stopping_(stopping),
      opening_(env.reactor),
      news_(env.reactor),
      scope_(env.reactor) {
  if (tls) gate_.emplace(env, std::move(*tls));
}

Task<void> Server::awaitStop() {
  co_await stopping_.wait();
  listener_.close();
  opening_.set();
  if (gate_) gate_->close();
  for (Stream* stream : silent_) stream->shutdown();
  news_.fire();
}

Task<Result<void>> Server::run(std::function<void()> onReady) {
  scope_.spawn(awaitStop());
  scope_.spawn(acceptClients());
  Result<void> outcome;
  std::string waitsFor;  // the reason that was logged last
  for (bool first = true; outcome && !stopping_.isSet();) {
    auto volume = co_await Volume::attach(env_, options_);
    if (!volume) {
      // Except at the start, wait for unreachable servers. Also wait for a missing file, because a
      // new daemon could not tell whether the file that appears is the same.
      const Error& error = volume.error();
      if (first || !(error.retryable() || error.code == Errc::kNotFound)) {
        outcome = fail(error);
        continue;
      }
      if (std::exchange(waitsFor, error.text()) != error.text())
        env_.log.warning("the volume cannot be attached yet", {{"reason", waitsFor}});
      (void)co_await stopping_.waitFor(kRetryEvery);
      continue;
    }
    waitsFor.clear();
    volume_ = std::move(*volume);
    options_.takeOver = false;  // applies only to the first attach
    if (std::exchange(first, false)) {
      opening_.set();
      onReady();
    }
    outcome = co_await serveVolume();
  }
  stopping_.set();
  if (hypervisor_ != nullptr) hypervisor_->shutdown();
  co_await scope_.join();
  co_return outcome;
}

Result<void> Server::health() const {
  if (!attached_) return fail(Errc::kUnavailable, "the volume is not attached");
  return volume_->health();
}

Task<Result<void>> Server::serveVolume() {
  volume_->onLost = [this] { news_.fire(); };
  attached_ = true;
  if (protocol_ == Protocol::kNvme) {
    subsystem_ =
        std::make_shared<nvme::Subsystem>(env_, *volume_, name_, options_.readOnly, hosts_);
    scope_.spawn(runSubsystem());
  }
  news_.fire();
  while (!volume_->lost() && !stopping_.isSet()) co_await news_.wait();
  attached_ = false;
  volume_->liftLimits();
  if (volume_->lost()) env_.log.warning("the session was lost: the volume is attached again");
  for (Connection* c : clients_) volume_->lost() ? c->shutdown() : c->finish();
  if (borrower_ != nullptr) borrower_->pause();
  if (subsystem_) subsystem_->close();
  Event none(env_.reactor);
  TaskScope watch(env_.reactor);
  watch.spawn(awaitNone(none));
  if (!co_await none.waitFor(kPatience)) {
    for (Connection* c : clients_) c->shutdown();  // a client may have stopped reading replies
    co_await volume_->abandon();
  }
  co_await watch.join();
  // Data left from a lost session must not be stored.
  const bool lost = volume_->lost();
  options_.before = volume_->lastKnown();
  auto detached = co_await volume_->detach();
  volume_.reset();
  if (lost) co_return Result<void>{};
  co_return detached;
}

Task<void> Server::runSubsystem() {
  co_await subsystem_->run();
  subsystem_.reset();
  news_.fire();
}

Task<void> Server::awaitNone(Event& none) {
  while (!clients_.empty() || borrower_ != nullptr || subsystem_) co_await news_.wait();
  none.set();
}

// After losing its connection, a client resends the unanswered requests on a new one. Requests from
// the old connection must not run after those. If the end of an old connection has not arrived
// yet, that connection notices the new count of arrivals.
Task<void> Server::endGone(const Connection& newcomer) {
  ++arrivals_;
  auto gone = [&](const Connection* c) { return c != &newcomer && c->peerGone(); };
  while (!newcomer.over() && std::ranges::any_of(clients_, gone)) {
    for (Connection* c : clients_)
      if (gone(c)) c->shutdown();
    co_await news_.wait();
  }
}

Task<void> Server::acceptClients() {
  // QEMU freezes its guest until it is answered, so it should not wait for a slow attach. But an
  // attach that fails at once must not cut its handshake: QEMU 7.2 would not connect again.
  if (protocol_ == Protocol::kVhostUser)
    (void)co_await opening_.waitFor(kAnswerHypervisorAfter);
  else
    co_await opening_.wait();
  while (true) {
    auto stream = co_await listener_.accept();
    if (!stream && stream.error().code == Errc::kCanceled) co_return;
    if (!stream) {
      env_.log.warning("a connection was not accepted", {{"reason", stream.error().message}});
      if (co_await stopping_.waitFor(kRetryEvery)) co_return;
      continue;
    }
    scope_.spawn(admit(std::move(*stream)));
  }
}

Task<void> Server::admit(std::unique_ptr<Stream> stream) {
  if (protocol_ == Protocol::kVhostUser) co_return co_await serveHypervisor(*stream);
  if (protocol_ == Protocol::kNvme) {
    if (subsystem_) co_await subsystem_->serve(std::move(stream));
    co_return;
  }
  if (!gate_) co_return co_await serve(*stream, nullptr);
  const auto secured = co_await gate_->admit(std::move(stream));
  if (!secured) co_return;
  env_.log.info("a client was admitted",
                {{"peer", secured->stream->peer()}, {"client", secured->stream->client()}});
  co_await serve(*secured->stream, &*secured);
}

Task<void> Server::serve(Stream& stream, const Secured* secured) {
  if (streams_ == kMaxClients) {
    env_.log.warning("a client was refused", {{"reason", "there are 16 connections"}});
    co_return;
  }
  ++streams_;
  while (!attached_ && !stopping_.isSet()) co_await news_.wait();
  if (attached_) {
    Connection connection(env_, *volume_, stream, secured, {name_, 0, options_.readOnly}, arrivals_,
                          [this](const Connection& c) { return endGone(c); });
    const auto at = clients_.insert(clients_.end(), &connection);
    co_await connection.run();
    clients_.erase(at);
  }
  --streams_;
  news_.fire();
}

// There is no time limit: QEMU connects before it allocates the guest's memory, which can take
// long, and a paused QEMU sends nothing until it resumes.
Task<void> Server::awaitFirstMessage(Stream& stream) {
  Event spoke(env_.reactor);
  TaskScope watch(env_.reactor);
  watch.spawn(warnIfSilent(env_, spoke));
  const auto at = silent_.insert(silent_.end(), &stream);
  co_await dynamic_cast<UringReactor&>(env_.reactor).pollFd(socketOf(stream), POLLIN);
  silent_.erase(at);
  spoke.set();
  co_await watch.join();
}

Task<void> Server::serveHypervisor(Stream& stream) {
  if (silent_.size() == kMaxClients) {
    env_.log.warning("a client was refused", {{"reason", "there are 16 silent connections"}});
    co_return;
  }
  // Below that limit, a silent client neither keeps a hypervisor out, nor takes its place.
  if (!stopping_.isSet()) co_await awaitFirstMessage(stream);
  // The writes of the last guest must end before those of the next one begin.
  while (hypervisor_ != nullptr && hypervisor_->gone()) {
    hypervisor_->shutdown();
    co_await news_.wait();
  }
  if (stopping_.isSet()) co_return;
  if (hypervisor_ != nullptr) {
    env_.log.warning("a client was refused", {{"reason", "another hypervisor is connected"}});
    co_return;
  }
  vhost::Disk disk(env_, name_, options_.readOnly);
  vhost::Hypervisor hypervisor(env_, stream, disk);
  hypervisor_ = &hypervisor;
  TaskScope lending(env_.reactor);
  lending.spawn(lendVolume(disk));
  co_await hypervisor.run();
  news_.fire();
  co_await lending.join();
  co_await disk.join();
  hypervisor_ = nullptr;
  news_.fire();
}

Task<void> Server::lendVolume(vhost::Disk& disk) {
  while (!disk.ended()) {
    if (!attached_ || volume_->lost()) {
      co_await news_.wait();
      continue;
    }
    borrower_ = &disk;
    const auto served = co_await disk.serve(*volume_);
    if (!served && !volume_->lost()) {
      env_.log.error("a hypervisor was disconnected", {{"reason", served.error().text()}});
      hypervisor_->shutdown();
    }
    borrower_ = nullptr;
    news_.fire();
  }
}

}  // namespace cairn::nbd
