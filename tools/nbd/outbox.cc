#include "tools/nbd/outbox.h"

#include <ranges>
#include <utility>

namespace cairn::nbd {

Task<bool> Outbox::send(Message message) {
  queued_.push_back(std::move(message));
  if (std::exchange(sending_, true)) co_return true;
  bool intact = true;
  while (!queued_.empty()) {
    std::vector<Message> batch(std::from_range, std::views::as_rvalue(queued_));
    queued_.clear();
    std::vector<iovec> parts;
    uint64_t charge = 0;
    for (Message& m : batch) {
      charge += m.charge;
      parts.push_back({m.head.data(), m.head.size()});
      for (const Buffer& b : m.data) parts.push_back(b.iov());
      if (!m.tail.empty()) parts.push_back({m.tail.data(), m.tail.size()});
    }
    const auto sent = co_await stream_.write(parts);
    room_.release(charge);
    if (sent) continue;
    intact = false;
    stream_.shutdown();  // the remaining messages fail too, and are dropped
  }
  sending_ = false;
  co_return intact;
}

}  // namespace cairn::nbd
