#include "tools/nbd/vhost/disk.h"

#include <fcntl.h>
#include <poll.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "common/logging/log.h"

namespace cairn::nbd::vhost {

namespace {
// Firmware reads whole files with one request. Such a request runs in steps of this size.
constexpr uint64_t kStepBytes = 8 * kMiB;
// No request is taken while the running ones may use this much memory.
constexpr uint64_t kMaxHeldBytes = 32 * kMiB;
constexpr Duration kCheckSizeEvery = 1s, kCheckSpaceEvery = 1s;

uint64_t heldBy(const Result<BlockRequest>& r) {
  using enum BlockRequest::Kind;
  const bool moves = r && (r->kind == kRead || r->kind == kWrite);
  return std::clamp<uint64_t>(moves ? r->length : 0, kBlockSize, kStepBytes);
}

bool isOutOfSpace(const Result<void>& outcome) {
  return !outcome && outcome.error().outOfSpace();
}

void neverBlock(const SharedFd& event) {
  if (event) (void)::fcntl(event->fd, F_SETFL, ::fcntl(event->fd, F_GETFL) | O_NONBLOCK);
}

void signalEvent(const SharedFd& event) {
  const uint64_t one = 1;
  if (event) (void)::write(event->fd, &one, sizeof one);  // if it is full, it is signalled already
}
}  // namespace

Disk::Disk(Env& env, std::string name, bool readOnly)
    : env_(env),
      reactor_(dynamic_cast<UringReactor&>(env.reactor)),
      name_(std::move(name)),
      readOnly_(readOnly),
      ops_{&env.metrics.op("read"), &env.metrics.op("write"),        &env.metrics.op("flush"),
           &env.metrics.op("trim"), &env.metrics.op("write_zeroes"), &env.metrics.op("unknown")},
      news_(env.reactor),
      leaving_(env.reactor),
      retrying_(env.reactor),
      requests_(env.reactor),
      helpers_(env.reactor) {}

// ---- The volume ----

Task<Result<void>> Disk::serve(Volume& volume) {
  if (ended_) co_return Result<void>{};
  leaving_.reset();
  auto reader = co_await volume.openReader();
  CO_TRY(reader);
  reader_ = std::move(*reader);
  volume_ = &volume;
  takeFromAll();
  auto outcome = co_await watchSize();
  leaving_.set();
  co_await requests_.join();
  volume_ = nullptr;
  co_await volume.closeReader(std::exchange(reader_, nullptr));
  co_return outcome;
}

Task<Result<void>> Disk::watchSize() {
  while (!leaving_.isSet()) {
    // The idle target of a migration must not keep taking the lease from the source.
    const bool started =
        std::ranges::any_of(queues_, [](const auto& q) { return q.second.ring.has_value(); });
    if (!size_ || started) {
      const auto read = co_await readSize();
      if (!size_) CO_TRY(read);
    }
    if (started && !ended_ && size_ != toldSize_ && onResize) onResize();
    (void)co_await leaving_.waitFor(kCheckSizeEvery);
  }
  co_return Result<void>{};
}

Task<Result<void>> Disk::readSize() {
  const auto size = co_await volume_->size();
  CO_TRY(size);
  size_ = *size;
  news_.fire();
  co_return Result<void>{};
}

Task<std::optional<uint64_t>> Disk::tellSize() {
  while (!size_ && !ended_) co_await news_.wait();
  toldSize_ = size_;
  co_return ended_ ? std::nullopt : size_;
}

void Disk::end() {
  ended_ = true;
  pause();
  for (auto& [index, queue] : queues_) setKick(queue, nullptr);
  memory_.setRegions({});  // the running requests may take long
  news_.fire();
}

// ---- Queues ----

Result<void> Disk::startQueue(uint32_t index, QueueLayout layout, SharedFd kick) {
  if (!records_)
    return fail(Errc::kBadMessage,
                "the hypervisor keeps no record of running requests (INFLIGHT_SHMFD), so a "
                "restart of cairn-nbd would corrupt the disk; use QEMU, or export with NBD");
  Queue& q = queues_[index];
  if (!q.ring) {
    q.records = records_;
    q.broken = false;
    // The guest chose the layout. After an error, the hypervisor would only send it again.
    auto ring = Virtqueue::start(memory_, layout, q.records->recordOf(index));
    if (ring)
      q.ring = std::move(*ring);
    else
      breakQueue(q, ring.error());
  }
  setKick(q, std::move(kick));
  // A predecessor may have died between finishing a request and interrupting the guest.
  signalEvent(q.call);
  takeRequests(q);
  return {};
}

Task<uint16_t> Disk::stopQueue(uint32_t index) {
  Queue& q = queues_[index];
  setKick(q, nullptr);
  if (!q.ring) co_return q.stoppedAt;
  q.stopping = stoppingQueue_ = true;
  while (!ended_ && (q.broken ? q.running > 0 : q.ring->hasUnfinished())) co_await news_.wait();
  if (ended_) co_return 0;
  q.stopping = stoppingQueue_ = gaveUpOnSpace_ = false;
  if (q.ring->wantsInterrupt()) signalEvent(q.call);
  q.stoppedAt = q.ring->nextAvailable();
  q.ring.reset();
  co_return q.stoppedAt;
}

void Disk::enableQueue(uint32_t index, bool enabled) {
  queues_[index].enabled = enabled;
  takeRequests(queues_[index]);
}

void Disk::setInterrupt(uint32_t index, SharedFd call) {
  Queue& q = queues_[index];
  neverBlock(call);
  q.call = std::move(call);
  if (q.ring) signalEvent(q.call);  // the last interrupt may have gone to the old descriptor
}

void Disk::setKick(Queue& queue, SharedFd kick) {
  if (queue.kick) reactor_.cancelPoll(queue.kick->fd);
  neverBlock(kick);
  queue.kick = std::move(kick);
  if (queue.kick) helpers_.spawn(awaitKicks(queue, queue.kick));
}

Task<void> Disk::awaitKicks(Queue& queue, SharedFd kick) {
  while (queue.kick == kick) {
    co_await reactor_.pollFd(kick->fd, POLLIN);
    if (queue.kick != kick) break;
    uint64_t count = 0;
    if (const ssize_t n = ::read(kick->fd, &count, sizeof count);
        n == 0 || (n < 0 && errno != EAGAIN))
      break;
    takeRequests(queue);
  }
}

// The queue takes no requests until it is started again.
void Disk::breakQueue(Queue& queue, const Error& why) {
  queue.broken = true;
  news_.fire();
  if (!std::exchange(complained_, true))  // a guest must not be able to fill the log
    env_.log.error("the guest has broken a queue, which now waits for a reset of the device",
                   {{"reason", why.message}});
}

// ---- Requests ----

void Disk::takeRequests(Queue& queue) {
  if (volume_ == nullptr || leaving_.isSet() || volume_->lost()) return;
  while (queue.ring && !queue.broken && heldBytes_ < kMaxHeldBytes) {
    auto next = queue.ring->takeAgain();
    if (next && !*next && queue.enabled && !queue.stopping) next = queue.ring->takeNew();
    if (!next) return breakQueue(queue, next.error());
    if (!*next) return;
    auto request = parseRequest(memory_, **next, readOnly_);
    heldBytes_ += heldBy(request);
    ++queue.running;
    requests_.spawn(handle(queue, std::move(**next), std::move(request)));
  }
}

// Begins with another queue each time, so that a busy queue cannot starve the others.
void Disk::takeFromAll() {
  auto at = queues_.upper_bound(lastServed_);
  for (size_t i = 0; i < queues_.size(); ++i, ++at) {
    if (at == queues_.end()) at = queues_.begin();
    if (i == 0) lastServed_ = at->first;
    takeRequests(at->second);
  }
}

Task<void> Disk::handle(Queue& queue, Chain chain, Result<BlockRequest> request) {
  using enum BlockRequest::Kind;
  OpTimer timer(*ops_[request ? std::to_underlying(request->kind) : ops_.size() - 1],
                reactor_.clock());
  Result<void> outcome;
  if (request)
    outcome = co_await perform(chain, *request);
  else
    outcome = fail(request.error());
  uint64_t held = heldBy(request);
  if (isOutOfSpace(outcome)) {
    if (waitingForSpace_++ == 0)
      env_.log.warning("the guest's writes wait for space", {{"reason", outcome.error().text()}});
    releaseMemory(std::exchange(held, kBlockSize) - kBlockSize);  // reads and trims go on
    outcome = co_await retryWhenRoom(chain, *request, outcome.error());
    --waitingForSpace_;
  }
  timer.done(outcome);
  // After pause(), a request that waits for space is left to the next serve() or the next daemon.
  if (!stillWanted() || (isOutOfSpace(outcome) && leaving_.isSet())) {
    queue.ring->putBack(chain.head);
  } else {
    if (request && !outcome && outcome.error().code != Errc::kInvalid)
      env_.log.error("a request failed", {{"offset", request->offset},
                                          {"bytes", request->length},
                                          {"reason", outcome.error().text()}});
    const bool returnsData = request && (request->kind == kRead || request->kind == kSerial);
    finish(queue, chain, outcome, outcome && returnsData ? request->length : 0);
  }
  --queue.running;
  if (queue.stopping) news_.fire();
  releaseMemory(held);
}

void Disk::releaseMemory(uint64_t bytes) {
  const bool wasFull = heldBytes_ >= kMaxHeldBytes;
  heldBytes_ -= bytes;
  if (wasFull) takeFromAll();
}

void Disk::finish(Queue& queue, const Chain& chain, const Result<void>& outcome,
                  uint32_t dataBytes) {
  auto finished = writeStatus(memory_, chain, outcome);
  if (finished) finished = queue.ring->finish(chain.head, dataBytes + 1);
  if (!finished) return breakQueue(queue, finished.error());
  if (!std::exchange(queue.interruptDue, true)) helpers_.spawn(interruptSoon(queue));
}

// Runs after the requests that are ready to finish, so that they share one interrupt.
Task<void> Disk::interruptSoon(Queue& queue) {
  queue.interruptDue = false;
  if (!ended_ && queue.ring && queue.ring->wantsInterrupt()) signalEvent(queue.call);
  co_return;
}

// After a lost session, the outcome of a request is unknown.
Result<void> Disk::stillWanted() const {
  if (ended_ || volume_->lost()) return fail(Errc::kCanceled, "the request was interrupted");
  return {};
}

// Virtio has no status for a full disk, and an I/O error would end the guest's filesystem.
Task<Result<void>> Disk::retryWhenRoom(const Chain& chain, BlockRequest request, Error full) {
  Result<void> outcome = fail(std::move(full));
  const auto mayWait = [this] { return !gaveUpOnSpace_ && !leaving_.isSet(); };
  while (isOutOfSpace(outcome) && mayWait()) {
    (void)co_await leaving_.waitFor(kCheckSpaceEvery);
    const auto alone = co_await retrying_.lock();  // bounds the memory
    if (!mayWait()) break;
    outcome = co_await perform(chain, request);
    // The hypervisor hangs until a stopping queue is empty, and each failure can take seconds.
    if (stoppingQueue_ && isOutOfSpace(outcome)) gaveUpOnSpace_ = true;
  }
  co_return outcome;
}

Task<Result<void>> Disk::perform(const Chain& chain, BlockRequest r) {
  using enum BlockRequest::Kind;
  CO_TRY(stillWanted());
  if (r.kind == kFlush) co_return co_await volume_->flush();
  if (r.length == 0) co_return Result<void>{};
  if (r.kind != kSerial && r.offset + r.length > size_.value_or(0)) {
    CO_TRY(co_await readSize());  // a guest that has just migrated here may know a newer size
    CO_TRY(stillWanted());
    if (r.offset + r.length > *size_)
      co_return fail(Errc::kInvalid, "beyond the end of the volume");
  }
  if (r.kind == kRead) co_return co_await readInto(chain, r);
  if (r.kind == kWrite) co_return co_await writeFrom(chain, r);
  if (r.kind == kTrim) co_return co_await volume_->trim(r.offset, r.length);
  if (r.kind == kWriteZeroes) co_return co_await volume_->zero(r.offset, r.length, r.keepSpace);
  std::vector<uint8_t> serial(name_.begin(), name_.end());
  serial.resize(r.length);
  co_return memory_.write(chain.writable, 0, serial);
}

Task<Result<void>> Disk::readInto(const Chain& chain, BlockRequest r) {
  for (uint64_t done = 0; done < r.length;) {
    const auto step = static_cast<uint32_t>(std::min(r.length - done, kStepBytes));
    const auto parts = co_await volume_->read(reader_, r.offset + done, step);
    CO_TRY(stillWanted());
    CO_TRY(parts);
    for (const Buffer& part : *parts) {
      CO_TRY(memory_.write(chain.writable, done, part.bytes()));
      done += part.size();
    }
  }
  co_return Result<void>{};
}

// The data is copied, because the guest may change it while it is checksummed and sent.
Task<Result<void>> Disk::writeFrom(const Chain& chain, BlockRequest r) {
  for (uint64_t done = 0; done < r.length; done += kStepBytes) {
    CO_TRY(stillWanted());
    Buffer data = env_.buffers.get(std::min(r.length - done, kStepBytes));
    CO_TRY(memory_.read(chain.readable, BlockRequest::kHeadBytes + done, data.bytes()));
    CO_TRY(co_await volume_->write(r.offset + done, std::move(data)));
  }
  co_return Result<void>{};
}

}  // namespace cairn::nbd::vhost
