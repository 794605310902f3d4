// The Ring on the kernel's io_uring.
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "common/base/assert.h"
#include "common/reactor/ring.h"

namespace cairn {

namespace {

constexpr unsigned kFewestEntries = 32;

int readDisabledSysctl() {
  int value = -1;
  if (FILE* f = std::fopen("/proc/sys/kernel/io_uring_disabled", "re")) {
    if (std::fscanf(f, "%d", &value) != 1) value = -1;
    std::fclose(f);
  }
  return value;
}

// Sleeps until there is a completion. Returns a negative errno on failure. Linux counts such a
// sleep as iowait, so that an idle daemon looks like a stuck disk. Since 6.15 a flag turns that
// off; liburing 2.3 cannot pass it.
int sleepOn(const io_uring& ring, std::optional<Duration> longest) {
  constexpr unsigned kFeatNoIowait = 1u << 17, kEnterNoIowait = 1u << 7;
  // A timer that was armed by another's fire() may be due already.
  const int64_t ns = std::max<int64_t>(0, longest.value_or(Duration::zero()).count());
  const __kernel_timespec timeout{.tv_sec = ns / 1'000'000'000, .tv_nsec = ns % 1'000'000'000};
  io_uring_getevents_arg arg{};
  if (longest) arg.ts = reinterpret_cast<uintptr_t>(&timeout);
  const unsigned flags = IORING_ENTER_GETEVENTS | IORING_ENTER_EXT_ARG |
                         ((ring.features & kFeatNoIowait) != 0 ? kEnterNoIowait : 0);
  return ::syscall(SYS_io_uring_enter, ring.ring_fd, 0, 1, flags, &arg, sizeof arg) < 0 ? -errno
                                                                                        : 0;
}

// EAGAIN and EBUSY: the kernel is short of memory for requests, or the completion queue has
// overflowed. The next turn reaps completions and tries again, which fixes both.
void checkEntered(int result) {
  CAIRN_ASSERT(
      result >= 0 || result == -ETIME || result == -EINTR || result == -EAGAIN || result == -EBUSY,
      "io_uring_enter works");
}

class KernelRing final : public Ring {
 public:
  explicit KernelRing(const io_uring& ring) : ring_(ring) {
    io_uring_register_ring_fd(&ring_);  // saves a descriptor look-up per turn; not needed
  }
  KernelRing(const KernelRing&) = delete;
  KernelRing& operator=(const KernelRing&) = delete;

  ~KernelRing() override {
    reap();
    if (inKernel_ > 0)
      io_uring_prep_cancel64(sqe(nullptr), 0, IORING_ASYNC_CANCEL_ANY | IORING_ASYNC_CANCEL_ALL);
    while (inKernel_ > 0) {
      io_uring_submit_and_wait(&ring_, 1);
      reap();
    }
    io_uring_queue_exit(&ring_);
  }

  io_uring_sqe* sqe(Completion* done) override {
    reserve(1);
    io_uring_sqe* entry = io_uring_get_sqe(&ring_);
    io_uring_sqe_set_data(entry, done);
    if (done) ++inKernel_;
    return entry;
  }

  void reserve(unsigned n) override {
    while (io_uring_sq_space_left(&ring_) < n)
      if (io_uring_submit(&ring_) < 0) reap();
  }

  bool registerArena(MutBytes arena) override {
    // All processes of a user share the limit, and their rings count too, so stay far below it.
    // The limit does not apply to root.
    rlimit limit{};
    if (::geteuid() != 0 && ::getrlimit(RLIMIT_MEMLOCK, &limit) == 0 &&
        limit.rlim_cur != RLIM_INFINITY && arena.size() > limit.rlim_cur / 4)
      return false;
    iovec whole{arena.data(), arena.size()};
    return io_uring_register_buffers(&ring_, &whole, 1) == 0;
  }

  void submit() override {
    if (hasPrepared() || kernelHasCompletions())
      checkEntered(io_uring_submit_and_get_events(&ring_));
  }

  void submitAndWait(std::optional<Duration> longest) override {
    if (hasPrepared()) checkEntered(io_uring_submit_and_get_events(&ring_));
    if (!hasPrepared() && !hasCollected()) checkEntered(sleepOn(ring_, longest));
  }

  bool hasResults() override { return hasCollected() || kernelHasCompletions(); }

  void takeResults(std::vector<Completed>& out) override {
    reap();
    out.swap(reaped_);
  }

 private:
  [[nodiscard]] bool hasPrepared() const { return io_uring_sq_ready(&ring_) != 0; }
  [[nodiscard]] bool hasCollected() const {
    return io_uring_cq_ready(&ring_) != 0 || !reaped_.empty();
  }

  // True if a system call would add completions to the queue.
  [[nodiscard]] bool kernelHasCompletions() const {
    const unsigned flags = __atomic_load_n(ring_.sq.kflags, __ATOMIC_RELAXED);
    return (flags & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW)) != 0;
  }

  void reap() {
    io_uring_cqe* batch[64];
    while (unsigned n = io_uring_peek_batch_cqe(&ring_, batch, 64)) {
      for (unsigned i = 0; i < n; ++i) {
        auto* done = static_cast<Completion*>(io_uring_cqe_get_data(batch[i]));
        if (done == nullptr) continue;
        reaped_.push_back({done, batch[i]->res});
        --inKernel_;
      }
      io_uring_cq_advance(&ring_, n);
    }
  }

  io_uring ring_;
  size_t inKernel_ = 0;  // operations that have a Completion and are not reaped
  std::vector<Completed> reaped_;
};

}  // namespace

std::string explainUringFailure(int err, int disabledSysctl) {
  switch (err) {
    case ENOSYS:
      return "this kernel has no io_uring, or a container hides it";
    case EINVAL:
      return "this kernel is older than Linux 6.1";
    case EPERM:
    case EACCES:
      if (disabledSysctl > 0)
        return "the sysctl kernel.io_uring_disabled is " + std::to_string(disabledSysctl);
      return "a security policy (seccomp filter or LSM) forbids io_uring_setup";
    case ENOMEM:
      return "the process may not lock enough memory: raise LimitMEMLOCK (ulimit -l)";
    default:
      return errnoError(err, "io_uring_setup").message;
  }
}

Result<std::unique_ptr<Ring>> makeKernelRing(unsigned entries) {
  // Rings count against the user's RLIMIT_MEMLOCK. A small one is only slower.
  for (;; entries /= 2) {
    // With DEFER_TASKRUN the kernel processes completions only when this thread asks for them, so
    // the thread is not interrupted and waits return whole batches. The flag came with Linux 6.1,
    // so it also rules out older kernels, some of which cannot cancel by descriptor.
    io_uring_params params{};
    params.flags = IORING_SETUP_CQSIZE | IORING_SETUP_CLAMP | IORING_SETUP_SUBMIT_ALL |
                   IORING_SETUP_SINGLE_ISSUER | IORING_SETUP_DEFER_TASKRUN |
                   IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG;
    params.cq_entries = entries * 4;
    io_uring ring{};
    const int err = -io_uring_queue_init_params(entries, &ring, &params);
    if (err == 0) return std::make_unique<KernelRing>(ring);
    if (err != ENOMEM || entries <= kFewestEntries)
      return fail(Errc::kNotSupported, explainUringFailure(err, readDisabledSysctl()));
  }
}

}  // namespace cairn
