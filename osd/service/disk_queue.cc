#include "osd/service/disk_queue.h"

#include <algorithm>

#include "common/metrics/metrics.h"

namespace cairn::osd {

namespace {
// Enough work in flight for the full speed of a disk.
struct WorkLimit {
  double jobs, bytes;
};
constexpr WorkLimit kHddWork{48, 16 * kMiB}, kSsdWork{512, 32 * kMiB};
// A primary excludes a member after 5 s.
constexpr Duration kSlowJob = 1s;
constexpr double kLeastShare = 1.0 / 32, kSharePerQuickJob = 1.0 / 512;
// In a burst, all primaries use their shares of a hard disk before any of them sees a slow job. So
// a share starts small, and is small again after it has not been needed for a while.
constexpr double kFirstHddShare = 1.0 / 4;
constexpr Duration kShareKeptFor = 10s;
// Recovery does not wait here, and can keep the limit reached. So a request starts at least
// this often.
constexpr Duration kLongestTurn = 1s;
// After 10 s without a reply, a client drops its connection and repeats all its requests.
constexpr Duration kLongestQueueing = 6s;
}  // namespace

DiskQueue::Job::Job(DiskQueue& queue, uint64_t bytes)
    : queue_(queue), bytes_(bytes), start_(queue.reactor_.now()) {
  queue_.expireShare();
  ++queue_.jobs_;
  queue_.bytes_ += bytes_;
  if (queue_.load() >= kFirstHddShare) queue_.shareKeptUntil_ = start_ + kShareKeptFor;
}

DiskQueue::Job::~Job() {
  --queue_.jobs_;
  queue_.bytes_ -= bytes_;
  queue_.adaptShare(start_);
  if (!queue_.full()) queue_.room_.set();
}

DiskQueue::DiskQueue(Env& env)
    : reactor_(env.reactor),
      room_(env.reactor),
      next_(env.reactor),
      waits_(env.metrics.counter("osd_disk_waits",
                                 "How often a client request waited for a busy disk.")) {}

void DiskQueue::expireShare() {
  if (deviceClass == schema::DeviceClass::HDD && reactor_.now() >= shareKeptUntil_)
    share_ = std::min(share_, kFirstHddShare);
}

void DiskQueue::adaptShare(TimePoint jobStart) {
  const TimePoint now = reactor_.now();
  if (now - jobStart <= kSlowJob) {
    share_ = std::min(share_ + kSharePerQuickJob, 1.0);
  } else if (now - halvedAt_ > kSlowJob) {  // one pause of the disk makes all jobs slow
    share_ = std::max(share_ / 2, kLeastShare);
    halvedAt_ = now;
  }
}

double DiskQueue::load() const {
  // A bucket is slow even when it is idle, and gains from each further request.
  if (deviceClass == schema::DeviceClass::CLOUD) return 0;
  const WorkLimit most = deviceClass == schema::DeviceClass::HDD ? kHddWork : kSsdWork;
  return std::max(static_cast<double>(jobs_) / most.jobs, static_cast<double>(bytes_) / most.bytes);
}

Task<Result<void>> DiskQueue::wait(SessionId session, TimePoint until) {
  ++waits_;
  Lane& lane = lanes_.try_emplace(session, reactor_).first->second;
  ++lane.requests;
  const bool inTime = co_await takeTurn(lane, until);
  if (--lane.requests == 0) lanes_.erase(session);
  if (!inTime) co_return fail(Errc::kBusyTryLater, "a disk is overloaded");
  co_return {};
}

Task<bool> DiskQueue::takeTurn(Lane& lane, TimePoint until) {
  const auto first = co_await lane.first.lock();
  if (reactor_.now() >= until) co_return false;
  const auto next = co_await next_.lock();
  if (reactor_.now() >= until) co_return false;
  if (!full()) co_return true;
  room_.reset();
  (void)co_await room_.waitFor(kLongestTurn);
  co_return true;
}

DiskQueue& DiskQueues::of(OsdId osd) {
  DiskQueue& queue = queues_.try_emplace(osd, env_).first->second;
  if (const OsdEntry* entry = map_.map() ? map_.map()->osd(osd) : nullptr)
    queue.deviceClass = entry->deviceClass;
  return queue;
}

Task<Result<void>> DiskQueues::wait(SessionId session, std::vector<OsdId> disks) {
  const TimePoint until = env_.reactor.now() + kLongestQueueing;
  for (const OsdId osd : disks)
    if (DiskQueue& queue = of(osd); queue.active()) CO_TRY(co_await queue.wait(session, until));
  co_return {};
}

}  // namespace cairn::osd
