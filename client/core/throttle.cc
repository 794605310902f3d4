#include "client/core/throttle.h"

#include <algorithm>

#include "client/core/dirty_budget.h"
#include "client/core/lease_table.h"

namespace cairn::client {

namespace {
// The age of a recall from which the file's requests are exempt. An exemption from the start would
// let `ls -l` on another machine defeat the limits.
constexpr Duration kFileExemptAfter = 5s;
// A recall can also wait for requests of other files: those may fill the write buffer, or the
// kernel's queue of background requests. So all requests are exempt while a recall is older than
// this, even during an outage. Otherwise the limit could use up the time that is left after it.
constexpr Duration kAllExemptAfter = 20s;
// A recall can wait for a batch, or for a change of attributes.
constexpr Duration kMetadataExemptAfter = 1s;

// The buffer holds at least one window that is being filled, and one that is being flushed.
constexpr uint64_t kLeastBufferedBytes = 2 * kMiB;
constexpr uint64_t kLeastBufferedExtents = 4;

uint64_t mostBuffered(uint64_t perSec, uint64_t least) {
  return perSec == 0 ? UINT64_MAX : std::max(perSec, least);
}
}  // namespace

Throttle::Throttle(Reactor& reactor, LeaseTable& leases, DirtyBudget& budget,
                   std::function<void()> onProgress)
    : reactor_(reactor),
      leases_(leases),
      budget_(budget),
      onProgress_(std::move(onProgress)),
      read_(reactor),
      write_(reactor),
      requests_(reactor),
      metadata_(reactor) {
  budget_.onFreed = [this] { writers_.wakeFirst(); };
}

Result<void> Throttle::set(const RateLimits& limits) {
  TRY(checkLimits(limits));
  own_ = limits;
  apply();
  return {};
}

void Throttle::setMetadataLimit(uint64_t perSec) {
  ownMetadata_ = perSec;
  apply();
}

bool Throttle::obey(const ClusterLimits& limits) {
  if (lifted_ || std::exchange(ofCluster_, limits) == limits) return false;
  apply();
  return true;
}

void Throttle::lift() {
  own_ = {};
  ownMetadata_ = 0;
  ofCluster_ = {};
  lifted_ = true;
  apply();
}

void Throttle::apply() {
  const auto lower = [](uint64_t a, uint64_t b) {
    return a == 0 || b == 0 ? a + b : std::min(a, b);
  };
  read_.setRate(lower(own_.readBytesPerSec, ofCluster_.data.readBytesPerSec));
  write_.setRate(lower(own_.writeBytesPerSec, ofCluster_.data.writeBytesPerSec));
  requests_.setRate(lower(own_.requestsPerSec, ofCluster_.data.requestsPerSec));
  metadata_.setRate(lower(ownMetadata_, ofCluster_.metadataPerSec));
  writers_.wakeFirst();
}

// Programs have seen the changes of a batch succeed, so a batch costs at most a second.
Task<Result<void>> Throttle::passToMds(uint64_t count) {
  return metadata_.take(std::min(count, metadata_.rate()), {}, [this, seen = releases_] {
    return seen != releases_ || leases_.anyRecalledBy(reactor_.now() - kMetadataExemptAfter);
  });
}

bool Throttle::exempt(InodeId file) const {
  const TimePoint now = reactor_.now();
  const auto recalledAt = leases_.recalledAt(file);
  return (recalledAt && now - *recalledAt >= kFileExemptAfter) ||
         leases_.anyRecalledBy(now - kAllExemptAfter);
}

Task<Result<void>> Throttle::pass(InodeId file, uint64_t readBytes, uint64_t writeBytes) {
  const uint64_t session = leases_.session();
  const auto mayGo = [&] {
    if (writeBytes != 0 && onProgress_) onProgress_();
    return session != leases_.session() || exempt(file);
  };
  CO_TRY(co_await read_.take(readBytes, file, mayGo));
  CO_TRY(co_await write_.take(writeBytes, file, mayGo));
  if (readBytes + writeBytes != 0) co_return co_await requests_.take(1, file, mayGo);
  // A request without data may clean up after a failure, so it is never canceled.
  const bool never = false;
  co_return co_await requests_.take(1, file, mayGo).unless(never);
}

Task<void> Throttle::roomToBuffer(InodeId file) {
  WaitLine::Place place(reactor_, writers_);
  while (true) {
    // Each extent may need a request of its own.
    const uint64_t bytes = mostBuffered(write_.rate(), kLeastBufferedBytes);
    const uint64_t extents = mostBuffered(requests_.rate(), kLeastBufferedExtents);
    // While flushes fill half of the room, idle extents stay and grow into larger requests.
    if (budget_.idleBytes() > bytes / 2 || budget_.idleExtents() > extents / 2)
      budget_.onPressure();
    if (place.first() && budget_.usedBytes() < bytes && budget_.usedExtents() < extents) break;
    if (exempt(file) || co_await unwanted()) break;
    co_await place.wait(TokenBucket::kCheckEvery);
  }
}

uint64_t Throttle::spareReads(uint64_t bytes) {
  return std::min(read_.spare() / bytes, requests_.spare());
}

}  // namespace cairn::client
