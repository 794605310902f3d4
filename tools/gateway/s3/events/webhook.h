// One connection to a target, with a thread of its own. The reactor has only a few threads for
// blocking work, and a webhook that hangs would occupy them all. One reactor thread.
#pragma once

#include <atomic>

#include "common/base/owned_fd.h"
#include "common/reactor/offload_pool.h"
#include "tools/gateway/s3/events/target.h"

namespace cairn::s3 {

class Webhook final : Completion {
 public:
  // Requires: `reactor` is a UringReactor. The references must outlive the webhook, except
  // `target`.
  static Result<std::unique_ptr<Webhook>> open(Reactor& reactor, const EventTarget& target,
                                               const std::atomic<bool>& canceled);
  // One call at a time. Takes up to 30 s, or about a second once `canceled` is true.
  // Errors: kInvalid if the webhook rejects this event; otherwise kUnavailable.
  Task<Result<void>> post(std::string json);

 private:
  Webhook(Reactor& reactor, int wakeFd) : reactor_(reactor), wake_(wakeFd), thread_(1, wakeFd) {}
  void complete(int64_t) override {}

  Reactor& reactor_;
  std::function<Result<void>(const std::string&)> post_;
  const OwnedFd wake_;
  OffloadPool thread_;
};

}  // namespace cairn::s3
