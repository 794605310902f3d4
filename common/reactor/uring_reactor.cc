#include "common/reactor/uring_reactor.h"

#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <optional>
#include <string_view>
#include <utility>

#include "common/base/assert.h"
#include "common/reactor/offload_pool.h"

namespace cairn {

namespace {

// One turn resumes at most so many rounds of posted coroutines before it looks at the kernel again:
// coroutines that keep posting each other must not starve the disks.
constexpr int kMaxRounds = 64;

// sched_yield(2) returns sooner than this unless it has run another thread.
constexpr Duration kLongYield = 4us;

sigset_t watchedSignals() {
  sigset_t set;
  sigemptyset(&set);
  for (int s : {SIGTERM, SIGINT, SIGHUP}) sigaddset(&set, s);
  return set;
}

}  // namespace

// ---- Construction and destruction ----

// Reads the eventfd on which pool threads signal completed work. In flight only while there is work
// on the pool.
struct UringReactor::WakeOp final : Completion {
  explicit WakeOp(UringReactor& r) : reactor(r) {}
  UringReactor& reactor;
  uint64_t count = 0;
  bool armed = false;

  void complete(int64_t) override {
    armed = false;
    auto& done = reactor.offloadDone_;
    reactor.pool_->takeDone(done);
    reactor.offloaded_ -= done.size();
    // By index: a completion may not add to the list, but it may offload more work.
    for (size_t i = 0; i < done.size(); ++i) done[i]->complete(0);
    done.clear();
    reactor.armWake();
  }
};

UringReactor::UringReactor(UringOptions options) : options_(options) {}

Result<std::unique_ptr<UringReactor>> UringReactor::create(UringOptions options) {
  std::unique_ptr<UringReactor> r(new UringReactor(options));
  const char* variable = std::getenv("CAIRN_IO_URING");
  const std::string_view choice = variable != nullptr ? variable : "";
  if (!choice.empty() && choice != "0" && choice != "1")
    return fail(Errc::kInvalid,
                "CAIRN_IO_URING is '" + std::string(choice) +
                    "'; set it to 0 (never use io_uring) or 1 (require it), or unset it");
  auto ring = choice == "0" ? fail(Errc::kNotSupported, "CAIRN_IO_URING is 0")
                            : makeKernelRing(options.entries);
  if (!ring) {
    if (choice == "1")
      return fail(Errc::kNotSupported, "CAIRN_IO_URING=1 requires io_uring, but " +
                                           ring.error().message +
                                           ". Unset the variable to run without io_uring");
    r->whyEmulated_ = ring.error().message;
    ring = makeEmulatedRing(r->clock_);
  }
  TRY(ring);
  r->ring_ = std::move(*ring);
  return r;
}

UringReactor::~UringReactor() {
  pool_.reset();  // its last wake-ups go to wakeFd_, still open
  ring_.reset();
  if (wakeFd_ >= 0) ::close(wakeFd_);
  if (signalFd_ >= 0) ::close(signalFd_);
}

// ---- The loop ----

// The coroutine that runs `main` and marks its end.
struct UringReactor::Root {
  struct promise_type {
    Root get_return_object() { return {std::coroutine_handle<promise_type>::from_promise(*this)}; }
    std::suspend_always initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_void() {}
    void unhandled_exception() { std::terminate(); }
  };
  std::coroutine_handle<promise_type> handle;
};

UringReactor::Root UringReactor::drive(Task<void> main, bool& ended, std::exception_ptr& error) {
  try {
    Task<void> task = std::move(main);
    co_await std::move(task);
  } catch (...) {
    error = std::current_exception();
  }
  ended = true;
}

void UringReactor::run(Task<void> main) {
  bool ended = false;
  std::exception_ptr error;
  post(drive(std::move(main), ended, error).handle);
  while (true) {
    runReady();
    TimePoint now{};
    if (!timers_.empty()) {
      now = clock_.now();
      if (fireTimers(now) > 0) {
        runReady();
        now = clock_.now();
      }
    }
    if (ended) break;
    const bool wait = ready_.empty();
    CAIRN_ASSERT(!wait || inFlight_ > 0 || !timers_.empty(),
                 "an event can still wake the reactor's tasks");
    if (wait && polling_.enabled())
      pollThenWait();
    else
      submitAndWait(wait, now);
    dispatch();
  }
  if (error) std::rethrow_exception(error);
}

void UringReactor::runReady() {
  for (int round = 0; round < kMaxRounds && !ready_.empty(); ++round) {
    running_.swap(ready_);
    for (auto h : running_) h.resume();
    running_.clear();
  }
}

// The poll yields, because the thread that it waits for may be queued on this CPU. It ends once a
// yield has run another thread: pollers that share a CPU only delay each other. It counts as
// displaced even if that thread has brought the event; an exception for that gained nothing.
void UringReactor::pollThenWait() {
  const TimePoint start = clock_.now(), until = polling_.until(start);
  TimePoint now = start;
  if (until > start) {
    ring_->submit();
    if (ring_->hasResults()) return ring_->submit();  // this was not a wait
    now = clock_.now();
    const TimePoint end = timers_.empty() ? until : std::min(until, timers_.begin()->first);
    bool alone = true;
    while (alone && !ring_->hasResults() && now < end) {
      const TimePoint before = clock_.now();
      ::sched_yield();
      now = clock_.now();
      alone = now - before < kLongYield;
    }
    polling_.polled(until, now, !alone);
  }
  submitAndWait(!ring_->hasResults(), now);
  polling_.waited(clock_.now() - start);
}

void UringReactor::submitAndWait(bool wait, TimePoint now) {
  if (!wait) return ring_->submit();
  ring_->submitAndWait(timers_.empty() ? std::nullopt
                                       : std::optional(timers_.begin()->first - now));
}

void UringReactor::dispatch() {
  ring_->takeResults(dispatching_);
  for (auto& c : dispatching_) {
    --inFlight_;
    c.done->complete(c.result);
  }
  dispatching_.clear();
}

// ---- Operations ----

io_uring_sqe* UringReactor::sqe(Completion* done) {
  if (done) ++inFlight_;
  return ring_->sqe(done);
}

void UringReactor::cancel(Completion& done) {
  io_uring_prep_cancel(sqe(nullptr), &done, 0);
}

void UringReactor::cancelPoll(int fd) {
  io_uring_prep_cancel_fd(sqe(nullptr), fd, IORING_ASYNC_CANCEL_ALL);
}

bool UringReactor::registerArena(MutBytes arena) {
  if (arena.empty() || !arena_.empty() || !ring_->registerArena(arena)) return false;
  arena_ = arena;
  return true;
}

// ---- Offloading ----

void UringReactor::armWake() {
  if (wake_->armed || offloaded_ == 0) return;
  wake_->armed = true;
  io_uring_prep_read(sqe(wake_.get()), wakeFd_, &wake_->count, sizeof wake_->count, kNoOffset);
}

void UringReactor::offload(std::function<void()> work, Blocks on, Completion& done) {
  if (!pool_) {
    wakeFd_ = ::eventfd(0, EFD_CLOEXEC);
    CAIRN_ASSERT(wakeFd_ >= 0, "a descriptor for an eventfd");
    pool_ = std::make_unique<OffloadPool>(options_.offloadThreads, wakeFd_);
    wake_ = std::make_unique<WakeOp>(*this);
  }
  pool_->submit(std::move(work), on, done);
  ++offloaded_;
  armWake();
}

// ---- Signals ----

void UringReactor::adoptSignals() {
  sigset_t set = watchedSignals();
  pthread_sigmask(SIG_BLOCK, &set, nullptr);
  signal(SIGPIPE, SIG_IGN);
}

Task<int> UringReactor::nextSignal() {
  if (signalFd_ < 0) {
    adoptSignals();
    sigset_t set = watchedSignals();
    signalFd_ = ::signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
    CAIRN_ASSERT(signalFd_ >= 0, "a descriptor for a signalfd");
  }
  while (!signalsClosed_) {
    signalfd_siginfo info;
    if (::read(signalFd_, &info, sizeof info) == sizeof info)
      co_return static_cast<int>(info.ssi_signo);
    co_await pollFd(signalFd_, POLLIN);
  }
  co_return 0;
}

void UringReactor::closeSignals() {
  if (signalsClosed_) return;
  signalsClosed_ = true;
  if (signalFd_ >= 0) cancelPoll(signalFd_);
}

}  // namespace cairn
