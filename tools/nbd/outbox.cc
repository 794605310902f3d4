#include "tools/nbd/outbox.h"

#include <utility>

namespace cairn::nbd {

Task<bool> Outbox::send(Message message) {
  queued_.push_back(std::move(message));
  if (std::exchange(sending_, true)) co_return true;
  bool intact = true;
  while (!queued_.empty()) {
    batch_.swap(queued_);
    uint64_t charge = 0;
    for (Message& m : batch_) {
      charge += m.charge;
      parts_.push_back({m.head.data(), m.head.size()});
      for (const Buffer& b : m.data) parts_.push_back(b.iov());
      if (!m.tail.empty()) parts_.push_back({m.tail.data(), m.tail.size()});
    }
    const auto sent = co_await stream_.write(parts_);
    parts_.clear();
    batch_.clear();
    room_.release(charge);
    if (sent) continue;
    intact = false;
    stream_.shutdown();  // the remaining messages fail too, and are dropped
  }
  sending_ = false;
  co_return intact;
}

}  // namespace cairn::nbd
