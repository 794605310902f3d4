// The Reactor for real processes. One io_uring (the *ring*) drives the sockets, disks, timers and
// the FUSE descriptor of a thread. Where io_uring is not available, the ring is emulated (ring.h).
//
// Thread: call everything here, including run(), on the thread that called create(), because the
// ring uses IORING_SETUP_SINGLE_ISSUER. A process that forks must create its reactor in the child.
//
// Each turn of the loop has three steps:
//   1. Run the posted coroutines, and fire the timers that are due.
//   2. Submit all prepared operations in one system call. If there is nothing else to do, wait for
//      the first completion or timer.
//   3. Deliver all completions. This resumes the waiting coroutines directly, without post().
//
// Ownership: the code that starts an operation must keep the operation's memory valid until the
// operation completes. The reactor's destructor cancels the operations in flight, and waits until
// the kernel has released them. It does not notify their Completions.
#pragma once

#include <liburing.h>

#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <vector>

#include "common/base/buffer.h"
#include "common/base/result.h"
#include "common/reactor/poll_policy.h"
#include "common/reactor/reactor.h"
#include "common/reactor/ring.h"
#include "common/reactor/sync.h"
#include "common/reactor/system_clock.h"

namespace cairn {

class OffloadPool;

struct UringOptions {
  // Size of the submission queue. A turn with more operations needs several system calls.
  unsigned entries = 1024;
  // Maximum number of threads for offload(); at least 2. A thread starts when it is first needed.
  unsigned offloadThreads = 4;
};

// An awaitable io_uring operation. It lives in the coroutine's frame and allocates nothing.
//   UringOp op;
//   io_uring_prep_read(reactor.sqe(&op), ...);
//   int result = co_await op;     // as the kernel says: >= 0, or -errno
// The coroutine must not suspend between sqe() and `co_await op`.
class UringOp final : public Completion {
 public:
  UringOp() = default;
  UringOp(const UringOp&) = delete;
  UringOp& operator=(const UringOp&) = delete;
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> h) noexcept { handle_ = h; }
  int await_resume() const noexcept { return result_; }
  void complete(int64_t result) override {
    result_ = static_cast<int>(result);
    handle_.resume();
  }

 private:
  std::coroutine_handle<> handle_;
  int result_ = 0;
};

class UringReactor final : public Reactor {
 public:
  // Emulates the ring if the kernel refuses io_uring. The environment variable CAIRN_IO_URING
  // changes this rule. With 0, the ring is always emulated. With 1, the ring is never emulated, and
  // create() fails if the kernel refuses io_uring.
  static Result<std::unique_ptr<UringReactor>> create(UringOptions options = {});
  ~UringReactor() override;
  UringReactor(const UringReactor&) = delete;
  UringReactor& operator=(const UringReactor&) = delete;

  // Runs `main` and all other work of the loop until `main` ends. May be called again afterwards.
  // Rethrows an exception that escapes `main`. Stops the process if `main` can never end. That is
  // the case when the loop has no operation in flight, no posted coroutine and no armed timer.
  void run(Task<void> main);
  template <class T>
    requires(!std::is_void_v<T>)
  T run(Task<T> main) {
    std::optional<T> result;
    run(detail::storeResult(std::move(main), result));
    return std::move(*result);
  }

  Clock& clock() override { return clock_; }
  void post(std::coroutine_handle<> h) override { ready_.push_back(h); }
  void offload(std::function<void()> work, Blocks on, Completion& done) override;

  // Lets the loop poll for up to `limit` before it sleeps (poll_policy.h). Timers may then fire up
  // to `limit` late.
  void pollBeforeSleep(Duration limit) { polling_ = PollPolicy(limit); }

  // Empty if the reactor uses io_uring.
  [[nodiscard]] const std::string& whyEmulated() const { return whyEmulated_; }
  [[nodiscard]] bool emulated() const override { return !whyEmulated_.empty(); }

  // ---- Operations of the ring ----

  // Returns a submission queue entry, never null: if the queue is full, sqe() submits the queue
  // first. The operation's result goes to `done`, or is discarded if `done` is null. The entry is
  // submitted at the end of this turn. sqe() stores `done` as the entry's user data, which the
  // io_uring_prep_*() functions preserve. A new kind of operation also needs a case in
  // emulated_ring.cc.
  io_uring_sqe* sqe(Completion* done);
  // Ensures that the next `n` entries from sqe() reach the kernel in one submission. Entries that
  // are linked with IOSQE_IO_LINK must be submitted together.
  void reserve(unsigned n) { ring_->reserve(n); }
  // Requests cancellation of the operation that reports to `done`. The operation completes with
  // -ECANCELED, or with its result if it finished first.
  void cancel(Completion& done);

  // `int revents = co_await reactor.pollFd(fd, POLLIN)`: waits until `fd` is ready. A negative
  // value is -errno.
  class PollAwaiter;
  [[nodiscard]] PollAwaiter pollFd(int fd, unsigned events);
  // Ends every current poll of `fd` with -ECANCELED. Later polls are not affected. To prevent later
  // polls, the owner of `fd` must keep a "closed" flag and check it before each poll.
  void cancelPoll(int fd);

  // ---- Registered memory ----

  // Registers `arena` (BufferPool::arena()), so that the kernel need not pin the arena's pages for
  // each disk operation. The arena must outlive the reactor. Call this once. Returns false in
  // these cases; disk operations then still work, but a little more slowly:
  //   - The arena is empty, or cannot be locked in memory.
  //   - The user is not root, and the arena exceeds a quarter of RLIMIT_MEMLOCK.
  //   - The ring is emulated.
  bool registerArena(MutBytes arena);
  // True if all of [data, data + size) is registered. For such memory, pass 0 as the buffer index
  // of io_uring's fixed-buffer operations.
  [[nodiscard]] bool isRegistered(const void* data, size_t size) const {
    auto* p = static_cast<const uint8_t*>(data);
    return p >= arena_.data() && p + size <= arena_.data() + arena_.size();
  }

  // ---- Signals ----

  // Blocks SIGTERM, SIGINT and SIGHUP in the calling thread and ignores SIGPIPE. A daemon calls
  // this function first in main(), so that threads started later by libraries inherit the signal
  // mask. Otherwise a signal meant for nextSignal() could reach such a thread and end the process.
  // A program started with exec() inherits the mask too, so code that spawns a process must reset
  // the mask in the child.
  static void adoptSignals();
  // Waits for the next SIGTERM, SIGINT or SIGHUP and returns its number. Returns 0 after
  // closeSignals(). The first call runs adoptSignals(). One caller at a time.
  Task<int> nextSignal();
  void closeSignals();

 private:
  struct Root;
  struct WakeOp;
  explicit UringReactor(UringOptions options);

  static Root drive(Task<void> main, bool& ended, std::exception_ptr& error);
  void runReady();
  void submitAndWait(bool wait, TimePoint now);
  void pollThenWait();
  void dispatch();
  void armWake();

  SystemClock clock_;
  UringOptions options_;
  std::unique_ptr<Ring> ring_;
  std::string whyEmulated_;
  PollPolicy polling_;
  size_t inFlight_ = 0;  // operations that have a Completion
  std::vector<std::coroutine_handle<>> ready_, running_;
  std::vector<Ring::Completed> dispatching_;

  MutBytes arena_;

  int wakeFd_ = -1;
  std::unique_ptr<OffloadPool> pool_;
  std::unique_ptr<WakeOp> wake_;
  size_t offloaded_ = 0;
  std::vector<Completion*> offloadDone_;

  int signalFd_ = -1;
  bool signalsClosed_ = false;
};

class UringReactor::PollAwaiter final : public Completion {
 public:
  PollAwaiter(UringReactor& reactor, int fd, unsigned events)
      : reactor_(reactor), fd_(fd), events_(events) {}
  PollAwaiter(const PollAwaiter&) = delete;
  PollAwaiter& operator=(const PollAwaiter&) = delete;
  bool await_ready() const noexcept { return false; }
  void await_suspend(std::coroutine_handle<> h) {
    handle_ = h;
    io_uring_prep_poll_add(reactor_.sqe(this), fd_, events_);
  }
  int await_resume() const noexcept { return result_; }
  void complete(int64_t result) override {
    result_ = static_cast<int>(result);
    handle_.resume();
  }

 private:
  UringReactor& reactor_;
  int fd_;
  unsigned events_;
  std::coroutine_handle<> handle_;
  int result_ = 0;
};

inline UringReactor::PollAwaiter UringReactor::pollFd(int fd, unsigned events) {
  return PollAwaiter(*this, fd, events);
}

}  // namespace cairn
