// The device's side of a split virtqueue (virtio 1.2, section 2.7). The guest offers each request
// as a *chain* of descriptors, named by its *head*. The device *takes* requests in order, and
// *finishes* them in any order. One reactor thread.
//
// The *record* has one word for each head, and says which requests are unfinished (FORMAT.md). If
// the process is killed at any point, a Virtqueue with the same record takes exactly those again.
//
// Every error is kInvalid, and means that the guest has broken the queue.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "tools/nbd/vhost/guest_memory.h"

namespace cairn::nbd::vhost {

inline constexpr uint32_t kMaxQueueSize = 32768;

struct QueueLayout {
  uint32_t size = 0;                                  // entries
  uint64_t descriptors = 0, available = 0, used = 0;  // addresses of the guest
  bool eventIndex = false;                            // VIRTIO_RING_F_EVENT_IDX
};

struct Chain {
  uint16_t head = 0;
  std::vector<Segment> readable, writable;
};

class Virtqueue {
 public:
  // `memory` and `record` must outlive the queue. A new record is all zeros.
  static Result<Virtqueue> start(GuestMemory& memory, QueueLayout layout,
                                 std::span<uint32_t> record);

  // Returns a request that was put back or left by a predecessor, if there is one.
  Result<std::optional<Chain>> takeAgain();
  // Returns the next new request. If there is none, asks the guest to signal the next one.
  Result<std::optional<Chain>> takeNew();
  // Leaves a taken request unfinished, for takeAgain().
  void putBack(uint16_t head) { again_.push_back(head); }
  // `written`: the number of bytes that were written into the chain.
  Result<void> finish(uint16_t head, uint32_t written);
  // True if the guest wants an interrupt for the requests that finished since the last call.
  [[nodiscard]] bool wantsInterrupt();

  [[nodiscard]] bool hasUnfinished() const { return nextAvailable_ != nextUsed_; }
  [[nodiscard]] uint16_t nextAvailable() const { return nextAvailable_; }

 private:
  struct Rings;
  Virtqueue(GuestMemory& memory, QueueLayout layout, std::span<uint32_t> record)
      : memory_(&memory), layout_(layout), record_(record) {}
  [[nodiscard]] Result<Rings> rings() const;
  [[nodiscard]] Result<Chain> chainAt(uint16_t head) const;

  GuestMemory* memory_;
  QueueLayout layout_;
  std::span<uint32_t> record_;
  std::vector<uint16_t> again_;
  uint16_t nextAvailable_ = 0, nextUsed_ = 0;
  uint16_t interruptedAt_ = 0;  // `nextUsed_` at the last wantsInterrupt()
};

}  // namespace cairn::nbd::vhost
