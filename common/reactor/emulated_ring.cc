// The Ring without io_uring. It knows the operations that Cairn uses, in three kinds:
//   - A socket operation is tried without blocking, and again whenever epoll reports the socket.
//   - A disk operation blocks a thread, and cannot be canceled. Each device has its own threads, so
//     a slow disk does not delay the others.
//   - A poll, or a read with kNoOffset, is part of the ppoll(2) in which the loop sleeps. There are
//     few of them. epoll would lose events of the mount table, which reports each change only once.
#include <fcntl.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <deque>
#include <list>
#include <map>
#include <span>
#include <system_error>

#include "common/base/assert.h"
#include "common/base/owned_fd.h"
#include "common/reactor/offload_pool.h"
#include "common/reactor/ring.h"

namespace cairn {

namespace {

// The highest queue depth at one device. A thread starts when it is first needed.
constexpr unsigned kDiskThreads = 32;
// After SIGSTOP and SIGCONT, ppoll sleeps for the rest of its timeout, although timers are overdue.
constexpr Duration kLongestSleep = 200ms;

template <class T = void>
T* pointerIn(uint64_t field) {
  return reinterpret_cast<T*>(field);  // NOLINT(performance-no-int-to-ptr)
}

// The fields of an io_uring entry that the emulation uses.
struct RingOp {
  explicit RingOp(const io_uring_sqe& e)
      : code(e.opcode),
        fd(e.fd),
        address(e.addr),
        length(e.len),
        offset(e.off),
        flags(e.rw_flags),
        done(pointerIn<Completion>(e.user_data)) {}

  uint8_t code;
  int fd;
  uint64_t address;
  uint32_t length;
  uint64_t offset;
  int flags;  // for the operation's system call; the events of a poll
  Completion* done;
  TimePoint deadline = TimePoint::max();  // from a linked timeout
};

int orMinusErrno(ssize_t result) {
  return result < 0 ? -errno : static_cast<int>(result);
}

int runOnDisk(const RingOp& op) {
  const auto offset = static_cast<off_t>(op.offset);
  const iovec one{pointerIn(op.address), op.length};
  switch (op.code) {
    case IORING_OP_READ:
      return orMinusErrno(::preadv2(op.fd, &one, 1, offset, op.flags));
    case IORING_OP_WRITE:
      return orMinusErrno(::pwritev2(op.fd, &one, 1, offset, op.flags));
    case IORING_OP_WRITEV:
      return orMinusErrno(::pwritev2(op.fd, pointerIn<iovec>(op.address),
                                     static_cast<int>(op.length), offset, op.flags));
    default:
      return orMinusErrno((op.flags & IORING_FSYNC_DATASYNC) != 0 ? ::fdatasync(op.fd)
                                                                  : ::fsync(op.fd));
  }
}

// accept(2) and connect(2) have no flag like MSG_DONTWAIT. The socket's mode is restored, because
// systemd may pass a listener to another process later.
int tryConnection(const RingOp& op) {
  const int mode = ::fcntl(op.fd, F_GETFL);
  if (mode < 0 || ::fcntl(op.fd, F_SETFL, mode | O_NONBLOCK) != 0) return -errno;
  auto* peer = pointerIn<sockaddr>(op.address);
  // A repeated connect(2) reports the outcome of the first one.
  const int result =
      orMinusErrno(op.code == IORING_OP_ACCEPT
                       ? ::accept4(op.fd, peer, pointerIn<socklen_t>(op.offset), op.flags)
                       : ::connect(op.fd, peer, static_cast<socklen_t>(op.offset)));
  ::fcntl(op.fd, F_SETFL, mode);
  if (result == -EINPROGRESS || result == -EALREADY) return -EAGAIN;
  return result == -EISCONN ? 0 : result;
}

// Returns -EAGAIN if the operation must wait. A send may be short, even with MSG_WAITALL.
int tryOnSocket(const RingOp& op) {
  const int flags = (op.flags & ~MSG_WAITALL) | MSG_DONTWAIT;
  switch (op.code) {
    case IORING_OP_RECV:
      return orMinusErrno(::recv(op.fd, pointerIn(op.address), op.length, flags));
    case IORING_OP_RECVMSG:
      return orMinusErrno(::recvmsg(op.fd, pointerIn<msghdr>(op.address), flags));
    case IORING_OP_SEND:
      return orMinusErrno(::send(op.fd, pointerIn(op.address), op.length, flags));
    case IORING_OP_SENDMSG:
      return orMinusErrno(::sendmsg(op.fd, pointerIn<msghdr>(op.address), flags));
    default:
      return tryConnection(op);
  }
}

// The bits are the same for poll and epoll.
uint32_t awaitedEvents(const RingOp& op) {
  switch (op.code) {
    case IORING_OP_POLL_ADD:
      return static_cast<uint32_t>(op.flags);
    case IORING_OP_SEND:
    case IORING_OP_SENDMSG:
    case IORING_OP_CONNECT:
      return POLLOUT;
    default:
      return POLLIN;
  }
}

class EmulatedRing final : public Ring {
 public:
  explicit EmulatedRing(Clock& clock) : clock_(clock) {}
  [[nodiscard]] bool hasDescriptors() const { return epoll_.fd >= 0 && diskWake_.fd >= 0; }

  io_uring_sqe* sqe(Completion* done) override {
    io_uring_sqe* entry = &prepared_.emplace_back();
    io_uring_sqe_set_data(entry, done);
    return entry;
  }
  void reserve(unsigned) override {}
  bool registerArena(MutBytes) override { return false; }

  void submit() override {
    startPrepared();
    if (!collected_) collect(Duration::zero());
  }

  void submitAndWait(std::optional<Duration> longest) override {
    startPrepared();
    if (!deadlines_.empty())
      longest =
          std::min(longest.value_or(Duration::max()), deadlines_.begin()->first - clock_.now());
    collect(results_.empty() ? longest : Duration::zero());
  }

  bool hasResults() override {
    if (results_.empty()) collect(Duration::zero());
    return !results_.empty();
  }

  void takeResults(std::vector<Completed>& out) override {
    out.swap(results_);
    collected_ = false;
  }

 private:
  struct DiskJob final : Completion {
    DiskJob(EmulatedRing& owner, const RingOp& started) : ring(owner), op(started) {}
    void complete(int64_t) override {
      ring.finish(op, result);
      ring.diskJobs_.erase(place);
    }
    EmulatedRing& ring;
    const RingOp op;
    int result = 0;
    std::list<DiskJob>::iterator place;
  };

  void finish(const RingOp& op, int result) {
    if (op.done != nullptr) results_.push_back({op.done, result});
  }

  // Finishes and removes the operations for which `attempt` does not return -EAGAIN.
  void finishSome(std::vector<RingOp>& waiting, const auto& attempt) {
    size_t kept = 0;
    for (const RingOp& op : waiting) {
      if (const int result = attempt(op); result != -EAGAIN)
        finish(op, result);
      else
        waiting[kept++] = op;
    }
    waiting.erase(waiting.begin() + static_cast<ptrdiff_t>(kept), waiting.end());
  }

  void startPrepared() {
    for (size_t i = 0; i < prepared_.size(); ++i) {
      RingOp op(prepared_[i]);
      if ((prepared_[i].flags & IOSQE_IO_LINK) != 0) {
        const RingOp timeout(prepared_.at(++i));
        CAIRN_ASSERT(
            op.code == IORING_OP_CONNECT && timeout.code == IORING_OP_LINK_TIMEOUT && !timeout.done,
            "the only link is the timeout of a connect");
        const auto* limit = pointerIn<__kernel_timespec>(timeout.address);
        op.deadline = clock_.now() + limit->tv_sec * 1s + limit->tv_nsec * 1ns;
      }
      start(op);
    }
    prepared_.clear();
  }

  void start(const RingOp& op) {
    switch (op.code) {
      case IORING_OP_NOP:
        return finish(op, 0);
      case IORING_OP_ASYNC_CANCEL:
        return cancel(op);
      case IORING_OP_POLL_ADD:
        return startPoll(op);
      case IORING_OP_READ:
        return op.offset == kNoOffset ? startPoll(op) : startOnDisk(op);
      case IORING_OP_WRITE:
      case IORING_OP_WRITEV:
      case IORING_OP_FSYNC:
        return startOnDisk(op);
      case IORING_OP_ACCEPT:
      case IORING_OP_CONNECT:
      case IORING_OP_RECV:
      case IORING_OP_RECVMSG:
      case IORING_OP_SEND:
      case IORING_OP_SENDMSG:
        return startOnSocket(op);
      default:
        CAIRN_ASSERT(false, "the emulated ring knows every operation in use");
    }
  }

  void cancel(const RingOp& request) {
    const bool byFd = (request.flags & IORING_ASYNC_CANCEL_FD) != 0;
    const auto ifMeant = [&](const RingOp& op) {
      const bool meant = byFd ? op.fd == request.fd : op.done == pointerIn(request.address);
      return meant ? -ECANCELED : -EAGAIN;
    };
    finishSome(polls_, ifMeant);
    for (auto& waiting : sockets_) finishSome(waiting, ifMeant);
    finish(request, 0);
  }

  void startPoll(const RingOp& op) {
    if (op.fd < 0) return finish(op, -EBADF);  // ppoll would ignore it
    polls_.push_back(op);
  }

  void startOnDisk(const RingOp& op) {
    struct stat file{};
    if (::fstat(op.fd, &file) != 0) return finish(op, -errno);
    const dev_t device = S_ISBLK(file.st_mode) ? file.st_rdev : file.st_dev;
    OffloadPool& threads = devices_.try_emplace(device, kDiskThreads, diskWake_.fd).first->second;
    DiskJob& job = diskJobs_.emplace_front(*this, op);
    job.place = diskJobs_.begin();
    const auto work = [&job] { job.result = runOnDisk(job.op); };
    try {
      threads.submit(work, Blocks::kHere, job);
    } catch (const std::system_error&) {  // the process may not start a thread
      work();
      job.complete(0);
    }
  }

  void startOnSocket(const RingOp& op) {
    if (const int result = tryOnSocket(op); result != -EAGAIN) return finish(op, result);
    sockets_.resize(std::max(sockets_.size(), static_cast<size_t>(op.fd) + 1));
    sockets_[op.fd].push_back(op);
    if (op.deadline != TimePoint::max()) deadlines_.emplace(op.deadline, op.fd);
    watchSocket(op.fd);
  }

  // The ring does not learn when a descriptor is closed or reused. So each wait asks for a single
  // event. A stale event only causes one more attempt.
  void watchSocket(int fd) {
    if (sockets_[fd].empty()) return;
    epoll_event event{.events = EPOLLONESHOT, .data = {.fd = fd}};
    for (const RingOp& op : sockets_[fd]) event.events |= awaitedEvents(op);
    if (::epoll_ctl(epoll_.fd, EPOLL_CTL_MOD, fd, &event) == 0) return;
    if (errno == ENOENT && ::epoll_ctl(epoll_.fd, EPOLL_CTL_ADD, fd, &event) == 0) return;
    finishSome(sockets_[fd], [err = errno](const RingOp&) { return -err; });
  }

  // Waits for up to `longest`, and finishes the operations that are ready.
  void collect(std::optional<Duration> longest) {
    collected_ = true;
    watched_ = {{epoll_.fd, POLLIN, 0}, {diskWake_.fd, POLLIN, 0}};
    for (const RingOp& op : polls_)
      watched_.push_back({op.fd, static_cast<short>(awaitedEvents(op)), 0});
    const Duration wait =
        std::clamp(longest.value_or(kLongestSleep), Duration::zero(), kLongestSleep);
    const timespec timeout{.tv_sec = wait / 1s, .tv_nsec = (wait % 1s) / 1ns};
    const int ready =
        ::ppoll(watched_.data(), watched_.size(), longest ? &timeout : nullptr, nullptr);
    CAIRN_ASSERT(ready >= 0 || errno == EINTR || errno == ENOMEM, "ppoll works");
    if (watched_[0].revents != 0) collectSockets();
    if (watched_[1].revents != 0) collectDiskJobs();
    size_t next = 2;
    finishSome(polls_, [&](const RingOp& op) {
      const int events = watched_[next++].revents;
      if (events == 0) return -EAGAIN;
      if ((events & POLLNVAL) != 0) return -EBADF;
      if (op.code == IORING_OP_POLL_ADD) return events;
      return orMinusErrno(::read(op.fd, pointerIn(op.address), op.length));
    });
    expireDeadlines();
  }

  // Takes all events, so that no timeout overtakes an answer that has arrived.
  void collectSockets() {
    events_.resize(sockets_.size());
    const int count = ::epoll_wait(epoll_.fd, events_.data(), static_cast<int>(events_.size()), 0);
    for (const epoll_event& event : std::span(events_).first(std::max(count, 0))) {
      finishSome(sockets_[event.data.fd], [&](const RingOp& op) {
        const bool ready = (event.events & (awaitedEvents(op) | POLLERR | POLLHUP)) != 0;
        return ready ? tryOnSocket(op) : -EAGAIN;
      });
      watchSocket(event.data.fd);
    }
  }

  void collectDiskJobs() {
    eventfd_t count = 0;
    ::eventfd_read(diskWake_.fd, &count);
    std::vector<Completion*> jobs;
    for (auto& [device, threads] : devices_) threads.takeDone(jobs);
    for (Completion* job : jobs) job->complete(0);
  }

  void expireDeadlines() {
    while (!deadlines_.empty() && deadlines_.begin()->first <= clock_.now()) {
      const auto due = deadlines_.extract(deadlines_.begin());
      finishSome(sockets_[due.mapped()],
                 [&](const RingOp& op) { return op.deadline <= due.key() ? -ECANCELED : -EAGAIN; });
    }
  }

  Clock& clock_;
  const OwnedFd epoll_{::epoll_create1(EPOLL_CLOEXEC)};
  const OwnedFd diskWake_{::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
  std::deque<io_uring_sqe> prepared_;
  std::vector<Completed> results_;
  bool collected_ = false;  // in this turn

  std::vector<RingOp> polls_;
  std::vector<pollfd> watched_;
  std::vector<epoll_event> events_;
  std::vector<std::vector<RingOp>> sockets_;  // the waiting operations, by descriptor
  std::multimap<TimePoint, int> deadlines_;   // to descriptors; an entry may outlive its operation
  std::list<DiskJob> diskJobs_;
  std::map<dev_t, OffloadPool> devices_;  // last, because their destructors await the jobs
};

}  // namespace

Result<std::unique_ptr<Ring>> makeEmulatedRing(Clock& clock) {
  auto ring = std::make_unique<EmulatedRing>(clock);
  if (ring->hasDescriptors()) return ring;
  Error error = errnoError(errno, "cannot wait for events");
  error.message += ". Check the limit of open files (ulimit -n, LimitNOFILE= of the unit)";
  return fail(std::move(error));
}

}  // namespace cairn
