#include "tools/gateway/sftp/connection.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>

#include "common/logging/log.h"
#include "common/net/stream_socket.h"
#include "common/reactor/uring_reactor.h"
#include "tools/gateway/http_connection.h"
#include "tools/gateway/sftp/session.h"

namespace cairn::sftp {

namespace {
constexpr size_t kMostChannels = 10;
constexpr Duration kIdleAfter = 500ms;
constexpr uint64_t kTurnBytes = 256 * kKiB;  // read before the reactor's other work gets a turn
// libssh answers some messages by itself. So the input pauses after this many bytes, if the client
// does not take the output.
constexpr uint64_t kMostBytesWhileUnsent = 4 * kMiB;
}  // namespace

Connection::Connection(Server& server, Stream& stream)
    : Timer(server.env_.reactor),
      server_(server),
      reactor_(server.env_.reactor),
      stream_(stream),
      host_(parseEndpoint(stream.peer()).value_or(Endpoint{}).host),
      ssh_(::ssh_new()),
      guest_(server.lobby_, stream.peer(), [this] { cut(); }),
      wake_(reactor_),
      lastActive_(reactor_.now()),
      tasks_(reactor_) {
  CAIRN_ASSERT(ssh_ != nullptr, "libssh has memory");
}

Connection::~Connection() {
  channels_.clear();
  ::ssh_free(ssh_);
  if (user_) server_.signedIn_.erase(server_.signedIn_.find(user_->name));
}

// libssh closes its descriptor after any failure, so it gets a duplicate.
bool Connection::attach() {
  const int fd = ::fcntl(socketOf(stream_), F_DUPFD_CLOEXEC, 0);
  if (fd < 0) return false;
  if (::ssh_bind_accept_fd(server_.options_.hostKeys.get(), ssh_, fd) != SSH_OK) {
    if (::ssh_get_fd(ssh_) != fd) ::close(fd);
    return false;
  }
  ::ssh_set_blocking(ssh_, 0);
  ::ssh_set_counters(ssh_, &counter_, nullptr);
  ::ssh_set_auth_methods(ssh_, SSH_AUTH_METHOD_PUBLICKEY | SSH_AUTH_METHOD_PASSWORD);
  // Compression would occupy the reactor, and defeat the limits on input.
  return ::fcntl(fd, F_SETFL, O_NONBLOCK) == 0 &&
         ::ssh_options_set(ssh_, SSH_OPTIONS_COMPRESSION, "none") == SSH_OK;
}

bool Connection::alive() const {
  return !cut_ && ::ssh_get_fd(ssh_) >= 0 &&
         (::ssh_get_status(ssh_) & (SSH_CLOSED | SSH_CLOSED_ERROR)) == 0;
}

bool Connection::hasUnsent() const {
  return (::ssh_get_status(ssh_) & SSH_WRITE_PENDING) != 0;
}

void Connection::cut() {
  cut_ = true;
  stream_.shutdown();  // also ends each poll()
  for (Channel& channel : channels_) channel.cut();
  wake_.set();
}

void Connection::cutIfIdle() {
  if (reactor_.now() - lastActive_ >= kIdleAfter && std::ranges::all_of(channels_, &Channel::idle))
    cut();
}

void Connection::drain() {
  draining_ = true;
  cutIfIdle();
  wake_.set();
}

Task<void> Connection::poll(unsigned event) {
  co_await dynamic_cast<UringReactor&>(reactor_).pollFd(socketOf(stream_), event);
  polled_ &= ~event;
  wake_.set();
}

Task<void> Connection::await(bool input, bool output) {
  for (const unsigned event : {input ? POLLIN : 0u, output ? POLLOUT : 0u}) {
    if ((event & ~polled_) != 0) tasks_.spawn(poll(event));
    polled_ |= event;
  }
  while (draining_ && alive()) {
    if (co_await wake_.waitFor(kIdleAfter)) break;
    cutIfIdle();
  }
  if (alive()) co_await wake_.wait();
  wake_.reset();
  lastActive_ = reactor_.now();
}

Task<void> Connection::run() {
  guest_.enter(reactor_.now());
  arm(reactor_.now() + server_.options_.signInTime);
  if (attach()) co_await signIn();
  disarm();
  guest_.leave();
  if (user_) co_await serveChannels();
  cut();
  co_await tasks_.join();
}

Task<void> Connection::serveChannels() {
  const auto onRequest = [](ssh_session, ssh_message request, void* self) {
    return static_cast<Connection*>(self)->grant(request) ? 0 : 1;  // after 1, libssh refuses it
  };
  ::ssh_set_message_callback(ssh_, onRequest, this);
  BufferBudget::Share memory(server_.buffers_, user_->name, [this] {
    server_.env_.log.warning(
        "the SFTP buffers are full: closing a connection of their largest user",
        {{"user", user_->name}, {"host", host_}});
    cut();
  });
  uint64_t pauseAt = counter_.in_bytes + kMostBytesWhileUnsent;
  while (alive()) {
    if (!co_await accountStillValid()) break;
    const uint64_t turnEnd = std::min(counter_.in_bytes + kTurnBytes, pauseAt);
    uint64_t before = 0;
    do {
      before = traffic();
      ::ssh_execute_message_callbacks(ssh_);  // reads and writes the socket once
    } while (traffic() != before && counter_.in_bytes < turnEnd && alive());
    if (!hasUnsent()) pauseAt = counter_.in_bytes + kMostBytesWhileUnsent;

    before = traffic();
    if (!alive() || !std::ranges::all_of(channels_, &Channel::transfer)) break;
    channels_.remove_if(std::mem_fn(&Channel::finished));
    // The input since the output last was empty stands for the answers that libssh has queued.
    uint64_t bytes = counter_.in_bytes + kMostBytesWhileUnsent - pauseAt;
    for (const Channel& channel : channels_) bytes += channel.memoryBytes();
    memory.set(bytes);
    // If the socket fills up, the next turn begins with another channel.
    if (channels_.size() > 1) channels_.splice(channels_.end(), channels_, channels_.begin());
    // Sending also reads, and what it has read can unblock a channel. That needs another turn.
    co_await await(counter_.in_bytes < pauseAt, hasUnsent() || traffic() != before);
  }
}

// Grants only a session channel, and the subsystem sftp on it.
bool Connection::grant(ssh_message request) {
  const int type = ::ssh_message_type(request), subtype = ::ssh_message_subtype(request);
  if (cut_) return false;
  if (type == SSH_REQUEST_CHANNEL_OPEN && subtype == SSH_CHANNEL_SESSION &&
      channels_.size() < kMostChannels) {
    const ssh_channel opened = ::ssh_message_channel_request_open_reply_accept(request);
    if (opened != nullptr) channels_.emplace_back(reactor_, opened, wake_);
    return opened != nullptr;
  }
  if (type != SSH_REQUEST_CHANNEL || subtype != SSH_CHANNEL_REQUEST_SUBSYSTEM ||
      std::string_view(::ssh_message_channel_request_subsystem(request)) != "sftp")
    return false;
  for (Channel& channel : channels_) {
    if (!channel.beginSession(::ssh_message_channel_request_channel(request))) continue;
    ::ssh_message_channel_request_reply_success(request);
    tasks_.spawn(runSession(channel));
    return true;
  }
  return false;
}

Task<void> Connection::runSession(Channel& channel) {
  const share::Root root{server_.options_.root + account_.directory,
                         account_.directory.empty() ? "gateway.sftp_root" : "gateway.sftp_users"};
  Session session{server_.env_, *this, channel,
                  share::Tree(server_.fs_, tasks_, root, *user_, !user_->readOnly)};
  const bool clean = co_await session.run();
  channel.endSession(clean ? 0 : 1);
}

void Connection::report(gateway::RequestRecord record, std::string_view path,
                        const share::Fault* fault) {
  if (user_) record.login = record.account = user_->name;
  record.status = fault != nullptr ? fault->status : 200;
  if (fault != nullptr) record.error = gateway::phraseOf(fault->status);
  server_.observer_({host_, "", path, software_}, record);
}

}  // namespace cairn::sftp
