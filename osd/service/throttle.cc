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
constexpr Duration kAskUrgentEvery = 100ms;
}  // namespace

Throttle::Throttle(Reactor& reactor, std::function<bool()> urgent)
    : reactor_(reactor), urgent_(std::move(urgent)) {}

void Throttle::setOptions(ThrottleOptions options) {
  options_ = options;
  budget_.setRate(options.limitBytesPerSec, reactor_.now());
  forLimit_.wakeNext();
}

uint64_t Throttle::slowedTo() const {
  return reactor_.now() < slowedUntil_ ? options_.limitBytesPerSec : 0;
}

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
  Waiting(Reactor& reactor, Queue& q, size_t s) : queue(q), spare(s), woken(reactor) {
    queue.waiting.push_back(this);
  }
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;
  ~Waiting() {
    queue.waiting.remove(this);
    queue.wakeNext();
  }
  Queue& queue;
  const size_t spare;
  Event woken;
};

Throttle::Waiting* Throttle::Queue::next() const {
  if (waiting.empty()) return nullptr;
  if (begun % kOldestEvery == 0) return waiting.front();
  return *std::ranges::min_element(waiting, {}, &Waiting::spare);
}

void Throttle::Queue::wakeNext() const {
  if (Waiting* first = next()) first->woken.set();
}

bool Throttle::yieldsToClients() const {
  const auto rebuilds = [](const Waiting* w) { return w->spare != MapState::kWhole; };
  return clientsServed() &&
         !(options_.rebuildFirst && std::ranges::any_of(forTurn_.waiting, rebuilds));
}

Duration Throttle::pause() const {
  if (!yieldsToClients()) return running_ < kAtOnce ? Duration::zero() : kClientsLinger;
  if (running_ != 0) return kClientsLinger;
  return std::max(Duration::zero(), restsUntil_ - reactor_.now());
}

Task<Throttle::Turn> Throttle::turn(int weight, size_t spare) {
  Waiting me(reactor_, forTurn_, spare);
  while (forTurn_.next() != &me || pause() != Duration::zero()) {
    me.woken.reset();
    if (forTurn_.next() == &me)
      co_await me.woken.waitFor(pause());
    else
      co_await me.woken.wait();
  }
  ++forTurn_.begun;
  co_return Turn(*this, weight);
}

bool Throttle::limitApplies() const {
  return options_.limitBytesPerSec != 0 && !(urgent_ && urgent_());
}

Task<Throttle::Turn> Throttle::limitedTurn(uint64_t bytes, int weight, size_t spare) {
  if (limitApplies()) {
    Waiting me(reactor_, forLimit_, spare);
    do {
      me.woken.reset();
      if (forLimit_.next() != &me) {
        co_await me.woken.wait();
      } else if (const Duration wait = budget_.wait(reactor_.now()); wait != Duration::zero()) {
        slowedUntil_ = reactor_.now() + 1s;
        co_await me.woken.waitFor(std::min(wait, kAskUrgentEvery));
      } else {
        // `me` stays in its queue meanwhile. Otherwise work would pile up while clients are served,
        // and exceed the limit when they pause.
        Turn begun = co_await turn(weight, spare);
        ++forLimit_.begun;
        begun.charged_ = 0;
        begun.transferred(bytes);
        co_return begun;
      }
    } while (limitApplies());
  }
  co_return co_await turn(weight, spare);
}

void Throttle::Turn::transferred(uint64_t bytes) {
  if (!charged_) return;
  const int64_t more = static_cast<int64_t>(bytes) - static_cast<int64_t>(*charged_);
  charged_ = bytes;
  throttle_->budget_.charge(more, throttle_->reactor_.now());
  throttle_->forLimit_.wakeNext();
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
  throttle_->forTurn_.wakeNext();
}

}  // namespace cairn::osd
