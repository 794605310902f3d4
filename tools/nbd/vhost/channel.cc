#include "tools/nbd/vhost/channel.h"

#include <poll.h>
#include <sys/socket.h>

#include <cerrno>

namespace cairn::nbd::vhost {

namespace {
constexpr size_t kMaxMessageBytes = 4096;

void collectFds(msghdr& received, std::vector<SharedFd>& fds) {
  for (cmsghdr* c = CMSG_FIRSTHDR(&received); c != nullptr; c = CMSG_NXTHDR(&received, c)) {
    if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SCM_RIGHTS) continue;
    for (size_t at = 0; CMSG_LEN(at + sizeof(int)) <= c->cmsg_len; at += sizeof(int)) {
      int fd = -1;
      std::memcpy(&fd, CMSG_DATA(c) + at, sizeof fd);
      fds.push_back(std::make_shared<OwnedFd>(fd));
    }
  }
}

Task<Result<void>> receiveExactly(UringReactor& reactor, int socket, MutBytes into,
                                  std::vector<SharedFd>& fds) {
  while (!into.empty()) {
    size_t control[CMSG_SPACE(kMaxRegions * sizeof(int)) / sizeof(size_t)];  // aligned for cmsghdr
    iovec part{into.data(), into.size()};
    msghdr received{};
    received.msg_iov = &part;
    received.msg_iovlen = 1;
    received.msg_control = control;
    received.msg_controllen = sizeof control;
    const ssize_t n = ::recvmsg(socket, &received, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (n < 0 && errno == EAGAIN) {
      co_await reactor.pollFd(socket, POLLIN);
      continue;
    }
    if (n <= 0) co_return fail(Errc::kUnavailable, "the connection has ended");
    collectFds(received, fds);
    if ((received.msg_flags & MSG_CTRUNC) != 0 || fds.size() > kMaxRegions)
      co_return fail(Errc::kBadMessage,
                     "a message has more than 8 descriptors, or cairn-nbd has too many open files");
    into = into.subspan(static_cast<size_t>(n));
  }
  co_return Result<void>{};
}
}  // namespace

Result<SharedFd> Message::onlyFd() const {
  if (fds.size() != 1) return fail(Errc::kBadMessage, "it needs exactly one file descriptor");
  return fds.front();
}

Task<Result<Message>> receiveMessage(UringReactor& reactor, int socket) {
  Message m;
  CO_TRY(co_await receiveExactly(reactor, socket,
                                 {reinterpret_cast<uint8_t*>(&m.header), sizeof m.header}, m.fds));
  if ((m.header.flags & kVersionMask) != kVersion || m.header.size > kMaxMessageBytes)
    co_return fail(Errc::kBadMessage, "the client does not speak vhost-user");
  m.payload.resize(m.header.size);
  CO_TRY(co_await receiveExactly(reactor, socket, m.payload, m.fds));
  co_return m;
}

Result<void> sendMessage(int socket, uint32_t request, uint32_t flags, Bytes payload, int fd) {
  Header header{request, kVersion | flags, static_cast<uint32_t>(payload.size())};
  iovec parts[] = {{&header, sizeof header},
                   {const_cast<uint8_t*>(payload.data()), payload.size()}};
  msghdr message{};
  message.msg_iov = parts;
  message.msg_iovlen = std::size(parts);
  alignas(cmsghdr) char control[CMSG_SPACE(sizeof fd)] = {};
  if (fd >= 0) {
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    cmsghdr* rights = CMSG_FIRSTHDR(&message);
    rights->cmsg_level = SOL_SOCKET;
    rights->cmsg_type = SCM_RIGHTS;
    rights->cmsg_len = CMSG_LEN(sizeof fd);
    std::memcpy(CMSG_DATA(rights), &fd, sizeof fd);
  }
  const ssize_t sent = ::sendmsg(socket, &message, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent != static_cast<ssize_t>(sizeof header + payload.size()))
    return fail(Errc::kUnavailable, "the hypervisor takes no more messages");
  return {};
}

}  // namespace cairn::nbd::vhost
