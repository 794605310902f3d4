// The sending side of a connection whose requests run concurrently. Messages that gather during a
// send leave together in the next one. One reactor thread. The stream must outlive the outbox.
#pragma once

#include <string>
#include <vector>

#include "common/net/network.h"
#include "common/reactor/sync.h"

namespace cairn::nbd {

class Outbox {
 public:
  struct Message {
    uint64_t charge = 0;  // goes back to room() when the message has left
    std::string head = {};
    std::vector<Buffer> data = {};
    std::string tail = {};
  };

  Outbox(Reactor& reactor, Stream& stream, uint64_t roomBytes)
      : stream_(stream), room_(reactor, roomBytes) {}

  // A request takes its charge from here first. That bounds the memory of running requests and of
  // replies that the peer does not read.
  [[nodiscard]] Semaphore& room() { return room_; }
  // If another call is sending, queues the message and returns true at once. Otherwise sends until
  // the queue is empty. If a send fails, shuts the stream down and returns false.
  Task<bool> send(Message message);

 private:
  Stream& stream_;
  Semaphore room_;
  std::vector<Message> queued_, batch_;  // `batch_` is being sent
  std::vector<iovec> parts_;             // of `batch_`
  bool sending_ = false;
};

}  // namespace cairn::nbd
