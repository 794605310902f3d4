#include "tools/gateway/s3/events/webhook.h"

#include <poll.h>
#include <sys/eventfd.h>

#include "common/reactor/uring_reactor.h"
#include "tools/gateway/download.h"

namespace cairn::s3 {

Result<std::unique_ptr<Webhook>> Webhook::open(Reactor& reactor, const EventTarget& target,
                                               const std::atomic<bool>& canceled) {
  const int wakeFd = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (wakeFd < 0) return fail(errnoError(errno, "eventfd"));
  std::unique_ptr<Webhook> webhook(new Webhook(reactor, wakeFd));
  webhook->post_ =
      gateway::jsonPoster(target.url, target.caFile, target.token, &canceled, Errc::kInvalid);
  return webhook;
}

Task<Result<void>> Webhook::post(std::string json) {
  Result<void> result;
  // A pool reserves its last thread for kHere, and this pool has only one.
  thread_.submit([&] { result = post_(json); }, Blocks::kHere, *this);
  for (std::vector<Completion*> done; done.empty(); thread_.takeDone(done)) {
    (void)co_await dynamic_cast<UringReactor&>(reactor_).pollFd(wake_.fd, POLLIN);
    eventfd_t count = 0;
    ::eventfd_read(wake_.fd, &count);
  }
  co_return result;
}

}  // namespace cairn::s3
