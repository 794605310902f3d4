#include "common/net/uring_network.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <thread>

#include "common/base/assert.h"
#include "common/net/socket_address.h"
#include "common/net/stream_socket.h"

namespace cairn {

namespace {

constexpr size_t kMaxParts = 1024;  // UIO_MAXIOV of the kernel
constexpr int kBacklog = 1024;
constexpr int kUnixSendBytes = 2 << 20;

// Owns a descriptor until it is released.
class FdGuard {
 public:
  explicit FdGuard(int fd) : fd_(fd) {}
  FdGuard(const FdGuard&) = delete;
  FdGuard& operator=(const FdGuard&) = delete;
  ~FdGuard() {
    if (fd_ >= 0) ::close(fd_);
  }
  [[nodiscard]] int get() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }

 private:
  int fd_;
};

void setOption(int fd, int level, int option, int value) {
  // None of the options set this way is needed for correctness.
  (void)::setsockopt(fd, level, option, &value, sizeof value);
}

void tuneStream(int fd) {
  setOption(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  setOption(fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  setOption(fd, IPPROTO_TCP, TCP_KEEPIDLE, 20);
  setOption(fd, IPPROTO_TCP, TCP_KEEPINTVL, 10);
  setOption(fd, IPPROTO_TCP, TCP_KEEPCNT, 4);
}

// HOST:PORT of one end of a connection, which getsockname(2) or getpeername(2) knows.
std::string addressOf(int fd, int (*ask)(int, sockaddr*, socklen_t*)) {
  SocketAddress address;
  address.length = sizeof address.storage;
  return ask(fd, address.get(), &address.length) == 0 ? address.endpoint().text() : "";
}

class UringStream final : public Stream {
 public:
  UringStream(UringReactor& reactor, int fd, std::string peer)
      : reactor_(reactor), fd_(fd), peer_(std::move(peer)) {}
  ~UringStream() override {
    CAIRN_ASSERT(!reading_ && !writing_, "no operation is in flight when a stream dies");
    ::close(fd_);
  }

  Task<Result<size_t>> read(std::span<const iovec> parts) override {
    CAIRN_ASSERT(!reading_ && !parts.empty(), "one reader at a time, with room to read into");
    if (closed_) co_return canceled();
    reading_ = true;
    UringOp op;
    msghdr msg{};
    int n = -EINTR;
    while (n == -EINTR || n == -EAGAIN) {
      if (parts.size() == 1) {
        io_uring_prep_recv(reactor_.sqe(&op), fd_, parts[0].iov_base, parts[0].iov_len, 0);
      } else {
        msg.msg_iov = const_cast<iovec*>(parts.data());
        msg.msg_iovlen = std::min(parts.size(), kMaxParts);
        io_uring_prep_recvmsg(reactor_.sqe(&op), fd_, &msg, 0);
      }
      n = co_await op;
    }
    reading_ = false;
    if (closed_) co_return canceled();
    if (n < 0) co_return broken(-n);
    co_return static_cast<size_t>(n);
  }

  Task<Result<void>> write(std::span<const iovec> parts) override {
    CAIRN_ASSERT(!writing_, "one writer at a time");
    writing_ = true;
    UringOp op;
    msghdr msg{};
    // With MSG_WAITALL the kernel continues after a short send. The loop handles the cases where it
    // still stops early, or where there are more parts than one call accepts.
    constexpr int kFlags = MSG_NOSIGNAL | MSG_WAITALL;
    size_t skip = 0;  // bytes of parts[0] that were sent
    std::vector<iovec> rest;
    Result<void> result;
    while (!parts.empty()) {
      if (closed_) {
        result = canceled();
        break;
      }
      if (parts.size() == 1) {
        io_uring_prep_send(reactor_.sqe(&op), fd_, static_cast<uint8_t*>(parts[0].iov_base) + skip,
                           parts[0].iov_len - skip, kFlags);
      } else {
        size_t count = std::min(parts.size(), kMaxParts);
        msg.msg_iov = const_cast<iovec*>(parts.data());
        msg.msg_iovlen = count;
        if (skip > 0) {
          rest.assign(parts.begin(), parts.begin() + static_cast<ptrdiff_t>(count));
          rest[0].iov_base = static_cast<uint8_t*>(rest[0].iov_base) + skip;
          rest[0].iov_len -= skip;
          msg.msg_iov = rest.data();
        }
        io_uring_prep_sendmsg(reactor_.sqe(&op), fd_, &msg, kFlags);
      }
      int n = co_await op;
      if (n == -EINTR || n == -EAGAIN) continue;
      if (n < 0) {
        result = closed_ ? canceled() : broken(-n);
        break;
      }
      skip += static_cast<size_t>(n);
      while (!parts.empty() && skip >= parts[0].iov_len) {
        skip -= parts[0].iov_len;
        parts = parts.subspan(1);
      }
    }
    writing_ = false;
    co_return result;
  }

  void shutdown() override {
    if (closed_) return;
    closed_ = true;
    ::shutdown(fd_, SHUT_RDWR);  // wakes and fails the socket's pending ring operations
  }

  void abandon() override {
    const linger none{.l_onoff = 1, .l_linger = 0};
    (void)::setsockopt(fd_, SOL_SOCKET, SO_LINGER, &none, sizeof none);  // cannot fail on a socket
    shutdown();
  }

  [[nodiscard]] bool peerGone() const override {
    pollfd p{fd_, POLLRDHUP, 0};
    return ::poll(&p, 1, 0) > 0 && (p.revents & (POLLRDHUP | POLLHUP | POLLERR)) != 0;
  }

  [[nodiscard]] std::string peer() const override { return peer_; }
  [[nodiscard]] std::string local() const override { return addressOf(fd_, &::getsockname); }
  [[nodiscard]] int socket() const { return fd_; }

 private:
  [[nodiscard]] std::unexpected<Error> canceled() const {
    return fail(Errc::kCanceled, "the connection to " + peer_ + " was closed at this end");
  }
  [[nodiscard]] std::unexpected<Error> broken(int err) const {
    return fail(Errc::kUnavailable,
                errnoError(err, "the connection to " + peer_ + " broke").message);
  }

  UringReactor& reactor_;
  const int fd_;
  const std::string peer_;
  bool closed_ = false;
  bool reading_ = false;
  bool writing_ = false;
};

class UringListener final : public Listener {
 public:
  UringListener(UringReactor& reactor, int fd, std::string name, uint16_t port)
      : reactor_(reactor), fd_(fd), name_(std::move(name)), port_(port) {}
  ~UringListener() override {
    CAIRN_ASSERT(pending_ == nullptr, "no accept is in flight when a listener dies");
    close();
  }

  Task<Result<std::unique_ptr<Stream>>> accept() override {
    CAIRN_ASSERT(pending_ == nullptr, "one accept at a time");
    while (!closed_) {
      SocketAddress from;
      from.length = sizeof from.storage;
      UringOp op;
      io_uring_prep_accept(reactor_.sqe(&op), fd_, from.get(), &from.length, SOCK_CLOEXEC);
      pending_ = &op;
      int fd = co_await op;
      pending_ = nullptr;
      if (closed_) {
        if (fd >= 0) ::close(fd);
        closeFd();
        break;
      }
      // accept(2) also reports errors of connections that died in the backlog.
      if (fd == -EINTR || fd == -EAGAIN || fd == -ECONNABORTED || fd == -EPROTO ||
          fd == -ENETDOWN || fd == -EHOSTUNREACH || fd == -ENETUNREACH || fd == -ETIMEDOUT)
        continue;
      if (fd < 0) co_return fail(Errc::kUnavailable, errnoError(-fd, "accept on " + name_).message);
      if (from.family() == AF_UNIX) {
        // Linux does not grow this buffer as it does for TCP: with its default of 208 KiB a reply
        // of 1 MiB takes five turns. The second call needs CAP_NET_ADMIN, and passes wmem_max.
        setOption(fd, SOL_SOCKET, SO_SNDBUF, kUnixSendBytes);
        setOption(fd, SOL_SOCKET, SO_SNDBUFFORCE, kUnixSendBytes);
        co_return std::make_unique<UringStream>(reactor_, fd, "a client of " + name_);
      }
      tuneStream(fd);
      co_return std::make_unique<UringStream>(reactor_, fd, from.endpoint().text());
    }
    co_return fail(Errc::kCanceled, "the listener on " + name_ + " is closed");
  }

  void close() override {
    if (closed_) return;
    closed_ = true;
    if (pending_ != nullptr)
      reactor_.cancel(*pending_);  // accept() closes the socket when it ends
    else
      closeFd();
  }

  [[nodiscard]] uint16_t port() const override { return port_; }

 private:
  void closeFd() {
    ::close(fd_);
    fd_ = -1;
  }
  UringReactor& reactor_;
  int fd_;
  const std::string name_;
  const uint16_t port_;
  UringOp* pending_ = nullptr;
  bool closed_ = false;
};

// The kernel tears down a killed process's ring 3-17 ms (measured) after the process is gone, and
// an accept in flight keeps its listener open. That must not fail an immediate restart.
constexpr auto kPredecessorGone = 1s;

// Returns 0 or errno. Either step can find the port in use; `bound` records that bind succeeded.
int bindAndListen(int fd, const SocketAddress& address, bool& bound) {
  if (!bound && ::bind(fd, address.get(), address.length) != 0) return errno;
  bound = true;
  return ::listen(fd, kBacklog) == 0 ? 0 : errno;
}

// TCP connects a socket to itself if the kernel picks the destination port as the source port and
// no process listens there. Such a socket would keep the real daemon from binding its port.
bool connectedToItself(int fd) {
  SocketAddress local, remote;
  local.length = remote.length = sizeof local.storage;
  if (::getsockname(fd, local.get(), &local.length) != 0) return false;
  if (::getpeername(fd, remote.get(), &remote.length) != 0) return false;
  return local.endpoint() == remote.endpoint();
}

// 0 or -errno; -ETIME when `until` came first.
Task<int> connectOnce(UringReactor& reactor, int fd, const SocketAddress& address,
                      TimePoint until) {
  auto left = (until - reactor.now()).count();
  if (left <= 0) co_return -ETIME;
  __kernel_timespec limit{.tv_sec = left / 1'000'000'000, .tv_nsec = left % 1'000'000'000};
  UringOp connecting;
  reactor.reserve(2);
  io_uring_sqe* sqe = reactor.sqe(&connecting);
  io_uring_prep_connect(sqe, fd, address.get(), address.length);
  sqe->flags |= IOSQE_IO_LINK;
  io_uring_prep_link_timeout(reactor.sqe(nullptr), &limit, 0);
  int result = co_await connecting;
  co_return result == -ECANCELED ? -ETIME : result;
}

std::string milliseconds(Duration d) {
  return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(d).count()) + " ms";
}

// `what`, followed by the reason why connectOnce() failed with `err`.
std::string connectFailure(const std::string& what, int err, Duration timeout) {
  if (err == ETIME || err == ETIMEDOUT) return what + ": no answer within " + milliseconds(timeout);
  return errnoError(err, what).message;
}

Error connectError(const std::string& what, int err) {
  if (err == ETIME || err == ETIMEDOUT)
    return Error(Errc::kTimeout, what + ". Check the address, and that no firewall drops it");
  if (err == ECONNREFUSED)
    return Error(Errc::kUnavailable,
                 what + ". Nothing listens there: check the address, start the daemon");
  return Error(Errc::kUnavailable, what);
}

}  // namespace

int socketOf(const Stream& stream) {
  const auto* real = dynamic_cast<const UringStream*>(&stream);
  return real != nullptr ? real->socket() : -1;
}

Task<Result<std::unique_ptr<Stream>>> UringNetwork::connect(Endpoint to, Duration timeout) {
  if (to.port == 0)
    co_return fail(Errc::kInvalid,
                   "cannot connect to " + to.text() + ": port 0 is not a valid port");
  std::vector<SocketAddress> addresses(1);
  if (!literalAddress(to, addresses[0])) {
    Result<std::vector<SocketAddress>> found;
    co_await offloaded(reactor_, [&] { found = resolve(to, false); }, Blocks::kElsewhere);
    CO_TRY(found);
    addresses = std::move(*found);
  }
  co_return co_await connectToAny(std::move(to), std::move(addresses), timeout);
}

Task<Result<std::unique_ptr<Stream>>> UringNetwork::connectToAny(
    Endpoint to, std::vector<SocketAddress> addresses, Duration timeout) {
  const TimePoint until = reactor_.now() + timeout;
  std::string failures = "cannot connect to " + to.text();
  int firstErr = 0;  // the resolver puts the likeliest address first
  for (size_t i = 0; i < addresses.size(); ++i) {
    const SocketAddress& address = addresses[i];
    const Duration left = i == 0 ? timeout : std::max(until - reactor_.now(), Duration::zero());
    const Duration share = i + 1 == addresses.size() ? left : left / 2;
    FdGuard fd(::socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
    int err = errno;
    if (fd.get() >= 0) {
      tuneStream(fd.get());
      err = -co_await connectOnce(reactor_, fd.get(), address, reactor_.now() + share);
    }
    if (err == 0 && connectedToItself(fd.get())) err = ECONNREFUSED;
    if (err == 0) {
      std::string peer = addressOf(fd.get(), &::getpeername);  // 0.0.0.0 connects to 127.0.0.1
      if (peer.empty()) peer = address.endpoint().text();
      co_return std::make_unique<UringStream>(reactor_, fd.release(), std::move(peer));
    }
    if (i == 0) firstErr = err;
    if (const std::string host = address.endpoint().host; host != to.host || i != 0)
      failures += (i == 0 ? " at " : "; at ") + host;
    failures = connectFailure(failures, err, share);
  }
  co_return fail(connectError(failures, firstErr));
}

Result<std::unique_ptr<Listener>> UringNetwork::listen(Endpoint at) {
  auto addresses = resolve(at, true);
  TRY(addresses);
  const SocketAddress& address = addresses->front();
  std::string what = "cannot listen on " + at.text();
  FdGuard fd(::socket(address.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (fd.get() < 0) return fail(errnoError(errno, what));
  // A daemon that restarts takes its port back from connections in TIME_WAIT.
  setOption(fd.get(), SOL_SOCKET, SO_REUSEADDR, 1);
  bool isBound = false;
  int err = bindAndListen(fd.get(), address, isBound);
  for (TimePoint until = reactor_.now() + kPredecessorGone;
       err == EADDRINUSE && at.port != 0 && reactor_.now() < until;) {
    std::this_thread::sleep_for(5ms);  // nothing runs yet that this would hold up
    err = bindAndListen(fd.get(), address, isBound);
  }
  if (err != 0) {
    if (err == EADDRINUSE) {
      std::string port = std::to_string(at.port);
      return fail(Errc::kBusy,
                  what + ": port " + port +
                      " is in use by another process. Stop that one (ss -ltnp 'sport = :" + port +
                      "' shows it) or choose another port");
    }
    Error e = errnoError(err, what);
    if (err == EADDRNOTAVAIL) {
      e.code = Errc::kInvalid;
      e.message += ". No interface of this machine has that address (ip addr shows them)";
    } else if (err == EACCES) {
      e.message += ". Ports below 1024 need root: choose a higher one";
    }
    return fail(std::move(e));
  }
  SocketAddress bound;
  bound.length = sizeof bound.storage;
  if (::getsockname(fd.get(), bound.get(), &bound.length) != 0)
    return fail(errnoError(errno, what));
  at.port = bound.endpoint().port;
  return std::make_unique<UringListener>(reactor_, fd.release(), at.text(), at.port);
}

std::unique_ptr<Listener> UringNetwork::adopt(int fd, std::string name) {
  return std::make_unique<UringListener>(reactor_, fd, std::move(name), 0);
}

}  // namespace cairn
