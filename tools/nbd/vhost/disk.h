// Runs the requests in a guest's queues on a volume. A Disk lasts as long as the connection to the
// hypervisor, and so can outlive a Volume: while it has none, the requests wait in their queues.
// One reactor thread.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>

#include "common/metrics/metrics.h"
#include "common/reactor/pulse.h"
#include "tools/nbd/vhost/block_request.h"
#include "tools/nbd/vhost/record_file.h"
#include "tools/nbd/volume.h"

namespace cairn::nbd::vhost {

class Disk {
 public:
  // The guest sees the first 20 bytes of `name` as the serial number. `env.reactor` must be a
  // UringReactor.
  Disk(Env& env, std::string name, bool readOnly);
  Disk(const Disk&) = delete;
  Disk& operator=(const Disk&) = delete;

  // ---- For the server ----

  // Runs requests until pause() or end() is called, and then waits for the running ones. A request
  // whose outcome is unknown stays unfinished, for the next serve() or the next daemon.
  Task<Result<void>> serve(Volume& volume);
  void pause() { leaving_.set(); }

  // ---- For the hypervisor's connection ----

  // From now on the guest's memory is not touched, because the guest may use it for other things.
  void end();
  // Requires: end() was called. Call this before the Disk is destroyed.
  Task<void> join() { return helpers_.join(); }
  [[nodiscard]] bool ended() const { return ended_; }
  [[nodiscard]] bool readOnly() const { return readOnly_; }
  [[nodiscard]] GuestMemory& memory() { return memory_; }
  // Waits until the size is known, which then counts as told to the guest. Empty after end().
  Task<std::optional<uint64_t>> tellSize();
  // Called once a second while a queue is started and the guest has not been told the size.
  std::function<void()> onResize;

  // Applies to the queues that start later.
  void setRecords(RecordFile records) { records_ = std::move(records); }
  // The guest signals new requests on `kick`. If the queue is started, only `kick` is replaced.
  // Errors: kBadMessage without setRecords().
  Result<void> startQueue(uint32_t index, QueueLayout layout, SharedFd kick);
  // Finishes the requests that were taken, and returns the index of the next one. If the pool is
  // still full, the writes that wait for space fail, in all queues.
  Task<uint16_t> stopQueue(uint32_t index);
  // A disabled queue takes only the requests that were left unfinished.
  void enableQueue(uint32_t index, bool enabled);
  // Writing to `call` interrupts the guest. Null: the guest polls.
  void setInterrupt(uint32_t index, SharedFd call);

 private:
  struct Queue {
    std::optional<Virtqueue> ring;  // set while the queue is started
    std::optional<RecordFile> records;
    SharedFd kick, call;
    size_t running = 0;
    uint16_t stoppedAt = 0;
    bool enabled = true;  // QEMU before 7.2 never enables the queues of a disk
    bool stopping = false, broken = false, interruptDue = false;
  };

  Task<Result<void>> watchSize();
  Task<Result<void>> readSize();
  Task<void> awaitKicks(Queue& queue, SharedFd kick);
  void setKick(Queue& queue, SharedFd kick);
  void takeRequests(Queue& queue);
  void takeFromAll();
  void releaseMemory(uint64_t bytes);
  Task<void> handle(Queue& queue, Chain chain, Result<BlockRequest> request);
  Task<Result<void>> retryWhenRoom(const Chain& chain, BlockRequest request, Error full);
  Task<Result<void>> perform(const Chain& chain, BlockRequest request);
  Task<Result<void>> readInto(const Chain& chain, BlockRequest request);
  Task<Result<void>> writeFrom(const Chain& chain, BlockRequest request);
  void finish(Queue& queue, const Chain& chain, const Result<void>& outcome, uint32_t dataBytes);
  Task<void> interruptSoon(Queue& queue);
  void breakQueue(Queue& queue, const Error& why);
  [[nodiscard]] Result<void> stillWanted() const;

  Env& env_;
  UringReactor& reactor_;
  const std::string name_;
  const bool readOnly_;
  std::array<OpMetrics*, 6> ops_;  // by BlockRequest::Kind; the last is also for invalid requests
  GuestMemory memory_;
  std::optional<RecordFile> records_;
  std::map<uint32_t, Queue> queues_;  // entries are never removed
  std::optional<uint64_t> size_, toldSize_;
  bool ended_ = false, complained_ = false;
  bool stoppingQueue_ = false;  // stopQueue() is waiting
  bool gaveUpOnSpace_ = false;  // the pool was still full during that wait
  Pulse news_;  // the size is known, a stopping queue has finished a request, or end() was called

  // Only during serve().
  Volume* volume_ = nullptr;
  std::shared_ptr<client::Handle> reader_;
  Event leaving_;
  uint64_t heldBytes_ = 0;   // the memory that the running requests may use
  uint32_t lastServed_ = 0;  // the queue that takeFromAll() began with
  size_t waitingForSpace_ = 0;
  AsyncMutex retrying_;
  TaskScope requests_;

  TaskScope helpers_;
};

}  // namespace cairn::nbd::vhost
