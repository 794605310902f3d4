#include "osd/service/throttle.h"

#include <algorithm>

namespace cairn::osd {

namespace {
constexpr size_t kAtOnce = 16;
constexpr uint64_t kOldestEvery = 8;
constexpr Duration kClientsLinger = 100ms;
// Pause factors under light and heavy client load.
constexpr uint32_t kFewRests = 1, kManyRests = 5, kRequestsPerRest = 4;
constexpr Duration kLongestRest = 500ms;
}  // namespace

Throttle::Throttle(Reactor& reactor) : reactor_(reactor) {}

void Throttle::noteClient() {
  lastClient_ = reactor_.now();
  if (lastClient_ - countedSince_ >= kClientsLinger) {
    requestsBefore_ = lastClient_ - countedSince_ < 2 * kClientsLinger ? requests_ : 0;
    requests_ = 0;
    countedSince_ = lastClient_;
  }
  ++requests_;
}

int Throttle::rests() const {
  const uint32_t requests = std::max(requests_, requestsBefore_);
  return static_cast<int>(std::min(kFewRests + requests / kRequestsPerRest, kManyRests));
}

bool Throttle::clientsServed() const {
  return lastClient_ != TimePoint{} && reactor_.now() - lastClient_ < kClientsLinger;
}

struct Throttle::Waiting {
  Waiting(Throttle& t, size_t s) : throttle(t), spare(s), woken(t.reactor_) {
    throttle.waiting_.push_back(this);
  }
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;
  ~Waiting() {
    throttle.waiting_.remove(this);
    throttle.wakeNext();
  }
  Throttle& throttle;
  const size_t spare;
  Event woken;
};

Throttle::Waiting* Throttle::next() const {
  if (waiting_.empty()) return nullptr;
  if (begun_ % kOldestEvery == 0) return waiting_.front();
  return *std::ranges::min_element(waiting_, {}, &Waiting::spare);
}

void Throttle::wakeNext() {
  if (Waiting* first = next()) first->woken.set();
}

Duration Throttle::pause() const {
  if (!clientsServed()) return running_ < kAtOnce ? Duration::zero() : kClientsLinger;
  if (running_ != 0) return kClientsLinger;
  return std::max(Duration::zero(), restsUntil_ - reactor_.now());
}

Task<Throttle::Turn> Throttle::turn(int weight, size_t spare) {
  Waiting me(*this, spare);
  while (next() != &me || pause() != Duration::zero()) {
    me.woken.reset();
    if (next() == &me)
      co_await me.woken.waitFor(pause());
    else
      co_await me.woken.wait();
  }
  ++begun_;
  co_return Turn(*this, weight);
}

Throttle::Turn::Turn(Throttle& throttle, int weight)
    : throttle_(&throttle), weight_(weight), began_(throttle.reactor_.now()) {
  ++throttle.running_;
}

Throttle::Turn::~Turn() {
  if (throttle_ == nullptr) return;
  const TimePoint now = throttle_->reactor_.now();
  // The pause factor grows from 1 for a few blocks to its full value for a whole stretch.
  const uint64_t rests = kStretch + (throttle_->rests() * weight_ - 1) * blocks_;
  throttle_->restsUntil_ =
      now + std::min<Duration>((now - began_) * rests / kStretch, kLongestRest);
  --throttle_->running_;
  throttle_->wakeNext();
}

}  // namespace cairn::osd
