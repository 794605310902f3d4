#include "tools/nbd/receipt.h"

#include <linux/sockios.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>

namespace cairn::nbd {

namespace {

constexpr Duration kReceiptWithin = 10s;
// The kernel has no event for an acknowledgment.
constexpr Duration kFirstLook = 200us, kLongestLook = 10ms;
constexpr uint8_t kEstablished = 1, kCloseWait = 8;  // <netinet/tcp.h> clashes with <linux/tcp.h>

struct Progress {
  uint64_t acknowledged = 0, written = 0;  // bytes since the start of the connection
};

Result<uint64_t> acknowledgedBytes(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  // In other states this end has sent a FIN, which counts as a byte, or the peer has sent a reset.
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 ||
      (info.tcpi_state != kEstablished && info.tcpi_state != kCloseWait))
    return fail(Errc::kUnavailable, "the connection was closed");
  return info.tcpi_bytes_acked;
}

Result<Progress> progressOf(int socket) {
  while (true) {
    const auto before = acknowledgedBytes(socket);
    TRY(before);
    int outstanding = 0;
    if (::ioctl(socket, SIOCOUTQ, &outstanding) != 0) return fail(errnoError(errno, "SIOCOUTQ"));
    const auto after = acknowledgedBytes(socket);
    TRY(after);
    if (*before == *after) return Progress{*after, *after + static_cast<uint64_t>(outstanding)};
  }
}

}  // namespace

bool isTcp(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  return ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
}

Task<Result<void>> awaitReceipt(Reactor& reactor, int socket) {
  const auto start = progressOf(socket);
  CO_TRY(start);
  uint64_t acknowledged = start->acknowledged;
  TimePoint giveUp = reactor.now() + kReceiptWithin;
  for (Duration pause = kFirstLook;; pause = std::min(2 * pause, kLongestLook)) {
    co_await sleepFor(reactor, pause);
    const auto now = progressOf(socket);
    CO_TRY(now);
    if (now->acknowledged > start->written) co_return Result<void>{};
    if (now->acknowledged != acknowledged || now->acknowledged == now->written)
      giveUp = reactor.now() + kReceiptWithin;
    acknowledged = now->acknowledged;
    if (reactor.now() >= giveUp)
      co_return fail(Errc::kUnavailable, "the client has acknowledged nothing for 10 s");
  }
}

}  // namespace cairn::nbd
