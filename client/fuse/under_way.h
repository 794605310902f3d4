// Tracks the kernel's background requests (reads, writes and RELEASE) from arrival to reply. The
// mount uses this class to wait for the RELEASE of a file that a program has closed. Unanswered
// requests can delay that RELEASE in two ways:
//   - Once its limit of background requests is reached, the kernel holds further requests back.
//   - The kernel sends no RELEASE for an open file while a read or write of that file is in flight.
// One reactor thread.
#pragma once

#include <cstdint>
#include <set>
#include <span>
#include <unordered_map>
#include <utility>

#include "common/base/ids.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class UnderWay {
 public:
  // `limit`: the kernel's limit of background requests (max_background).
  UnderWay(Reactor& reactor, size_t limit) : limit_(limit), answered_(reactor) {}

  // Records a request. `request` holds the bytes read from the kernel.
  void asked(std::span<const uint8_t> request);
  // Call when the reply is being written.
  void answered(uint64_t unique);

  // Whether the kernel's limit of unanswered background requests is reached.
  [[nodiscard]] bool full() const { return requests_.size() >= limit_; }
  // Waits for the next reply.
  Task<void> nextAnswer() { return answered_.wait(); }
  // Waits for the replies to all reads and writes of the inode that arrived before this call.
  Task<void> ended(InodeId ino);

 private:
  const size_t limit_;
  // The inode and arrival number of each request, by the kernel's request id.
  std::unordered_map<uint64_t, std::pair<InodeId, uint64_t>> requests_;
  std::set<std::pair<InodeId, uint64_t>> data_;  // reads and writes: (inode, arrival number)
  uint64_t lastArrival_ = 0;
  Pulse answered_;
};

}  // namespace cairn::client
