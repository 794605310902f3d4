#include "tools/cairn/mirror/link.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "common/base/codec.h"
#include "common/base/text.h"
#include "common/config/config.h"

namespace cairn::tools::mirror {

namespace {

constexpr std::string_view kGreeting = "cairn mirror 1\n";
constexpr size_t kHeaderBytes = 9;
constexpr uint64_t kMaxBodyBytes = 4 * kMiB;
constexpr uint64_t kMaxUnreadMessages = 64;   // after the other side has ended
constexpr Duration kHeartbeatPeriod = 250ms;  // a quarter of the shortest timeout

Error linkClosed() {
  return Error(Errc::kUnavailable, "the link was closed before the end of the round");
}

}  // namespace

std::unexpected<Error> unexpectedMessage() {
  return fail(
      Errc::kBadMessage,
      "an unexpected message has arrived; use a remote shell that passes all bytes unchanged");
}

Link::Link(UringReactor& reactor, int in, int out, Duration timeout)
    : reactor_(reactor), in_(in), out_(out), timeout_(timeout) {
  for (int fd : {in, out}) ::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK);
  tasks_.spawn(listen());
  tasks_.spawn(beat());
}

Task<void> Link::close() {
  abort(linkClosed());
  co_await tasks_.join();
  ::close(in_);
  ::close(out_);
}

void Link::abort(Error reason) {
  if (fault_) return;
  fault_ = std::move(reason);
  broken_.set();
  inbox_.close();
  inboxRoom_.release();
  reactor_.cancelPoll(in_);
  reactor_.cancelPoll(out_);
}

void Link::Watchdog::fire() {
  link.abort(Error(Errc::kTimeout, "the link was silent for " + formatDuration(link.timeout_) +
                                       "; check the network and the other machine"));
}

Task<Result<void>> Link::send(Kind kind, std::string_view body) {
  auto turn = co_await writing_.lock();
  std::string frame(std::exchange(greeted_, true) ? "" : kGreeting);
  frame.append(codec::Encoder().u8(kind).fixed64(body.size()).take()).append(body);
  for (std::string_view rest = frame; !rest.empty();) {
    if (fault_) co_return fail(*fault_);
    if (const ssize_t n = ::write(out_, rest.data(), rest.size()); n >= 0) {
      rest.remove_prefix(static_cast<size_t>(n));
    } else if (errno == EAGAIN) {
      co_await reactor_.pollFd(out_, POLLOUT);
    } else {
      // The other side has ended. Its last message may still be unread, and gives the reason.
      inboxRoom_.release(kMaxUnreadMessages);
      co_await broken_.waitFor(timeout_);
      abort(linkClosed());
    }
  }
  co_return {};
}

Task<Result<Link::Message>> Link::receive() {
  auto message = co_await inbox_.pop();
  if (!message) co_return fail(*fault_);
  inboxRoom_.release();
  co_return std::move(*message);
}

Task<Result<std::string>> Link::expect(Kind kind) {
  auto message = co_await receive();
  CO_TRY(message);
  if (message->kind != kind) co_return unexpectedMessage();
  co_return std::move(message->body);
}

Task<Result<std::string>> Link::read(size_t length) {
  std::string bytes(length, '\0');
  for (size_t have = 0; have < length;) {
    if (fault_) co_return fail(*fault_);
    // Polling first lets the other tasks run, even if bytes arrive without pause.
    Watchdog watchdog(*this);
    watchdog.arm(reactor_.now() + timeout_);
    co_await reactor_.pollFd(in_, POLLIN);
    const ssize_t n = ::read(in_, bytes.data() + have, length - have);
    if (n == 0 || (n < 0 && errno != EAGAIN)) co_return fail(linkClosed());
    if (n > 0) have += static_cast<size_t>(n);
  }
  co_return bytes;
}

// Returns only with an error.
Task<Result<void>> Link::readMessages() {
  auto greeting = co_await read(kGreeting.size());
  CO_TRY(greeting);
  if (*greeting != kGreeting)
    co_return fail(
        Errc::kBadMessage,
        "the other side starts with \"" + printable(*greeting) +
            "\"; check that its login prints nothing, and that it runs the same release");
  while (true) {
    auto header = co_await read(kHeaderBytes);
    CO_TRY(header);
    codec::Decoder in(*header);
    const auto kind = static_cast<Kind>(in.u8());
    const uint64_t length = in.fixed64();
    if (length > kMaxBodyBytes) co_return unexpectedMessage();
    auto body = co_await read(length);
    CO_TRY(body);
    if (kind == kFailure) co_return fail(Errc::kCanceled, "on the target: " + printable(*body));
    if (kind == kHeartbeat && !body->empty()) hint_ = *body;
    if (kind == kHeartbeat) continue;
    co_await inboxRoom_.acquire();
    inbox_.push({kind, std::move(*body)});
  }
}

Task<void> Link::listen() {
  abort((co_await readMessages()).error());
}

Task<void> Link::beat() {
  while (co_await send(kHeartbeat)) co_await broken_.waitFor(kHeartbeatPeriod);
}

}  // namespace cairn::tools::mirror
