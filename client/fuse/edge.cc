#include "client/fuse/edge.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>

#include "client/core/errno_map.h"
#include "client/fuse/newer_ops.h"
#include "client/fuse/privileges.h"
#include "client/fuse/root_squash.h"
#include "common/logging/log.h"
#include "common/schema/kj_fix.h"
// clang-format off
#include <kj/exception.h>
// clang-format on

namespace cairn::client {

namespace {

constexpr size_t kMaxWrite = 1 * kMiB;                   // the kernel's limit
constexpr size_t kReceiveBytes = kMaxWrite + 64 * kKiB;  // and room for headers
constexpr size_t kSliceFrom =
    64 * kKiB;  // smaller writes are copied: a slice pins the whole buffer
constexpr unsigned kMaxBackground = 256;
constexpr int kRequestsPerTurn = 32;  // then other tasks of this thread get a turn

// The part of fuse_init_out that is changed here.
constexpr size_t kInitFlags = 12, kInitFlags2 = 32;  // offsets
constexpr uint32_t kInitExt = 1u << 30;              // FUSE_INIT_EXT: flags2 counts
// Above 32 bits:
constexpr uint32_t kDirectIoAllowMmap = 1u << 4;  // FUSE_DIRECT_IO_ALLOW_MMAP
constexpr uint32_t kAllowIdmap = 1u << 8;         // FUSE_ALLOW_IDMAP

// The writev hook for libfuse. Adds flags that libfuse does not know to the INIT reply: for
// clearing privileges (privileges.h), for mapping files opened with FOPEN_DIRECT_IO, and for
// id-mapped mounts. Older kernels ignore the last two.
ssize_t writeToKernel(int fd, iovec* iov, int count, void* userdata) {
  auto& edge = *static_cast<FuseEdge*>(userdata);
  fuse_out_header header;
  std::memcpy(&header, iov[0].iov_base, sizeof header);
  // Notifications pass straight through, because pool threads write them too.
  if (header.unique == 0) return ::writev(fd, iov, count);
  if (!edge.expected(header.unique)) {
    errno = ENOENT;  // the kernel's error for an unknown request
    return -1;
  }
  edge.answering(header.unique, {iov, static_cast<size_t>(count)});
  if (edge.firstAnswer() && count == 2 && iov[1].iov_len >= kInitFlags2 + sizeof(uint32_t)) {
    auto add = [&](size_t at, uint32_t flag) {
      uint32_t flags = 0;
      auto* field = static_cast<char*>(iov[1].iov_base) + at;
      std::memcpy(&flags, field, sizeof flags);
      flags |= flag;
      std::memcpy(field, &flags, sizeof flags);
    };
    add(kInitFlags, kInitExt | FUSE_HANDLE_KILLPRIV_V2);
    if (edge.longSetxattr()) add(kInitFlags, FUSE_SETXATTR_EXT);
    // With id-mapped mounts allowed, most requests lack the caller's uid.
    add(kInitFlags2, kDirectIoAllowMmap | (edge.squashesRootTo ? 0 : kAllowIdmap));
    // With larger pages, libfuse allows fewer of them. But each buffer of a writev(2) takes one,
    // and an append is atomic only within one request.
    const uint16_t maxPages = kMaxWrite / (4 * kKiB);
    std::memcpy(static_cast<char*>(iov[1].iov_base) + offsetof(fuse_init_out, max_pages), &maxPages,
                sizeof maxPages);
  }
  return ::writev(fd, iov, count);
}
ssize_t readFromKernel(int fd, void* to, size_t size, void*) {
  return ::read(fd, to, size);
}

void initCallback(void*, fuse_conn_info* conn) {
  // Splicing was slower than copying in every measurement. The kernel's write-back cache would own
  // size and mtime, which belong to the MDS.
  conn->want &= ~static_cast<unsigned>(FUSE_CAP_SPLICE_READ | FUSE_CAP_SPLICE_WRITE |
                                       FUSE_CAP_SPLICE_MOVE | FUSE_CAP_WRITEBACK_CACHE);
  // The second version of this promise is made instead (privileges.h).
  conn->want &= ~static_cast<unsigned>(FUSE_CAP_HANDLE_KILLPRIV);
  for (unsigned cap :
       {FUSE_CAP_ASYNC_READ, FUSE_CAP_ASYNC_DIO, FUSE_CAP_ATOMIC_O_TRUNC, FUSE_CAP_PARALLEL_DIROPS,
        FUSE_CAP_READDIRPLUS, FUSE_CAP_READDIRPLUS_AUTO, FUSE_CAP_EXPORT_SUPPORT,
        FUSE_CAP_AUTO_INVAL_DATA, FUSE_CAP_CACHE_SYMLINKS, FUSE_CAP_POSIX_ACL, FUSE_CAP_DONT_MASK})
    conn->want |= conn->capable & cap;
  conn->max_write = kMaxWrite;
  conn->max_read = kMaxWrite;  // as in the mount options, or libfuse refuses
  conn->max_background = kMaxBackground;
  conn->congestion_threshold = kMaxBackground * 3 / 4;
  conn->time_gran = 1;
}

void forgetCallback(fuse_req_t request, fuse_ino_t ino, uint64_t count) {
  FuseEdge::of(request).entriesForgotten(InodeId(ino), count);
  fuse_reply_none(request);
}
void forgetMultiCallback(fuse_req_t request, size_t count, fuse_forget_data* forgets) {
  FuseEdge& edge = FuseEdge::of(request);
  for (size_t i = 0; i < count; ++i)
    edge.entriesForgotten(edge.inodeOf(forgets[i].ino), forgets[i].nlookup);
  fuse_reply_none(request);
}

const fuse_lowlevel_ops& operations() {
  static const fuse_lowlevel_ops table = [] {
    fuse_lowlevel_ops ops{};
    ops.init = initCallback;
    ops.forget = forgetCallback;
    ops.forget_multi = forgetMultiCallback;
    addNamespaceOps(ops);
    addAttributeOps(ops);
    addFileOps(ops);
    addLockOps(ops);
    addDirectoryOps(ops);
    addControlOps(ops);
    return ops;
  }();
  return table;
}

// Whether a request proves that its thread has taken up its earlier answers. Reads and writes may
// have been queued before, and a security module asks for a label in the middle of a lookup.
bool followsLookup(uint32_t opcode) {
  return opcode != FUSE_READ && opcode != FUSE_WRITE && opcode != FUSE_GETXATTR &&
         opcode != FUSE_RELEASE && opcode != FUSE_RELEASEDIR;
}

// For waiters that may outlive the edge.
Task<void> waitFor(std::shared_ptr<Event> event) {
  co_await event->wait();
}

// Captures the errors that libfuse would print to standard error while mounting, for our error
// message. This works for root; for other users the separate program fusermount3 prints its own.
class FuseSays {
 public:
  FuseSays() {
    text().clear();
    fuse_set_log_func([](fuse_log_level, const char* format, va_list arguments) {
      char line[512];
      std::vsnprintf(line, sizeof line, format, arguments);
      text() += line;  // one message may arrive in several parts
      while (!text().empty() && text().back() == '\n') text().pop_back();
    });
  }
  FuseSays(const FuseSays&) = delete;
  FuseSays& operator=(const FuseSays&) = delete;
  ~FuseSays() { fuse_set_log_func(nullptr); }
  [[nodiscard]] std::string orElse(std::string other) const {
    return text().empty() ? std::move(other) : text();
  }

 private:
  static std::string& text() {
    static std::string last;  // of the reactor's thread, which is the only one that mounts
    return last;
  }
};

}  // namespace

FuseEdge::FuseEdge(Env& e, UringReactor& r, Filesystem& f, InodeId top, CrashMemory* memory)
    : env(e),
      reactor(r),
      fs(f),
      cache(f.kernelCache()),
      top_(top),
      memory_(memory),
      files_(cache.files()),
      underWay_(r, kMaxBackground),
      notified_(r),
      gone_(r),
      scope_(r),
      drops_(
          r, scope_, [this](InodeId ino) { return files_.pageWaits(ino); },
          [this](InodeId ino, std::shared_ptr<PageDrops::Walk> walk) {
            return dropPages(ino, std::move(walk));
          }),
      names_(r, scope_, gone_),
      tracers_(r, scope_, gone_, [this](uint64_t node) { return inodeOf(node).value; }),
      load_(
          r, [this](uint64_t node) { return inodeOf(node).value; },
          [this](Task<void> task) { start(std::move(task)); }) {
  serving_.set();
  files_.load = &load_;
  fs.describeCaller = [this](Caller said) { return processes.describe(std::move(said)); };
  cache.hasInode = [this](InodeId ino) { return known_.contains(ino); };
  cache.onForget = [this](InodeId ino, KernelCache::Cached what) { return forget(ino, what); };
  files_.onDataChanged = [this](InodeId ino) {
    (void)forgetAttr(ino);  // it is open: the kernel has it
    startDrop(ino);
  };
  files_.onPageWait = [this](InodeId) { drops_.pageWait(); };
  files_.onMappedFill = [this](InodeId ino) { return settleFill(ino); };
  files_.onWriteWait = [this](InodeId ino) { (void)forgetAttr(ino); };  // the kernel has it open
  files_.onModeChanged = [this](InodeId ino) { (void)forgetAttr(ino); };
  files_.onLateWrite = [this](InodeId ino, KernelFiles::PageWait pages) {
    if (!mounted_) return;
    (void)forgetAttr(ino);
    scope_.spawn(drops_.drop(ino, {pages.from, pages.to}));
  };
  files_.onUnkeptWrite = [this](InodeId ino, uint64_t from, uint64_t to) {
    return drops_.drop(ino, {from, mounted_ ? to : from});
  };
  files_.onHearCloses = [this](InodeId ino) {
    auto heard = std::make_shared<Event>(reactor);
    if (mounted_)
      scope_.spawn(hearCloses(ino, heard));
    else
      heard->set();
    return waitFor(std::move(heard));
  };
}

FuseEdge::~FuseEdge() {
  fs.describeCaller = {};
  cache.hasInode = {};
  cache.onForget = {};
  files_.onDataChanged = {};
  files_.onPageWait = {};
  files_.onWriteWait = {};
  files_.onMappedFill = {};
  files_.onModeChanged = {};
  files_.onLateWrite = {};
  files_.onUnkeptWrite = {};
  files_.onHearCloses = {};
  files_.load = nullptr;
  if (ready_ >= 0) ::close(ready_);
  if (quit_ >= 0) ::close(quit_);
  if (session_ == nullptr) return;
  const FuseSays said;
  // Unmounts if there is still a mount, and frees what libfuse keeps of it.
  if (!handedOver_) fuse_session_unmount(session_);
  if (const std::string text = said.orElse(""); !text.empty())
    env.log.warning("unmounting failed", {{"reason", text}});
  fuse_session_destroy(session_);
}

Result<void> FuseEdge::makeSession(const std::string& name,
                                   const std::vector<std::string>& arguments) {
  std::vector<char*> argv;
  std::string program = "cairn";
  argv.push_back(program.data());
  std::vector<std::string> copies = arguments;
  for (auto& a : copies) argv.push_back(a.data());
  FuseSays said;
  fuse_args args = FUSE_ARGS_INIT(static_cast<int>(argv.size()), argv.data());
  session_ = fuse_session_new(&args, &operations(), sizeof(fuse_lowlevel_ops), this);
  fuse_opt_free_args(&args);
  if (session_ == nullptr)
    return fail(Errc::kInvalid, name + ": libfuse refused a mount option (" +
                                    said.orElse("no reason given") + "); see mount.cairn(8)");
  return {};
}

Result<void> FuseEdge::mount(const std::string& directory,
                             const std::vector<std::string>& arguments) {
  TRY(makeSession(directory, arguments));
  const FuseSays said;
  if (fuse_session_mount(session_, directory.c_str()) != 0)
    return fail(Errc::kIo, directory + ": cannot mount: " +
                               said.orElse("see the message of fusermount3; is it installed, and "
                                           "allowed to mount here? See fuse(8)"));
  return attach(directory, fuse_session_fd(session_));
}

Result<void> FuseEdge::attach(const std::string& name, int fd) {
  mounted_ = true;
  if (::fcntl(fd, F_SETFL, ::fcntl(fd, F_GETFL) | O_NONBLOCK) != 0 ||
      ::fcntl(fd, F_SETFD, FD_CLOEXEC) != 0)
    return fail(errnoError(errno, name + ": /dev/fuse descriptor"));
  fuse_custom_io io{};
  io.writev = writeToKernel;
  io.read = readFromKernel;
  if (int err = fuse_session_custom_io(session_, &io, fd); err != 0)
    return fail(errnoError(-err, name + ": libfuse"));
  ready_ = ::epoll_create1(EPOLL_CLOEXEC);
  quit_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (ready_ < 0 || quit_ < 0) return fail(errnoError(errno, name + ": cannot wait for events"));
  for (int one : {fd, quit_}) {
    epoll_event event{};
    event.events = EPOLLIN;
    if (::epoll_ctl(ready_, EPOLL_CTL_ADD, one, &event) != 0)
      return fail(errnoError(errno, name + ": cannot wait for requests"));
  }
  return {};
}

void FuseEdge::quit() {
  if (!std::exchange(refusing_, true)) scope_.spawn(disconnect());
}

std::vector<std::shared_ptr<Handle>> FuseEdge::unreleased() const {
  std::vector<std::shared_ptr<Handle>> handles;
  for (const auto& [id, file] : open_)
    if (file->closed && !refusing_ && !handedOver_) handles.push_back(file->handle);
  return handles;
}

Task<void> FuseEdge::notifyOnPool(std::function<void()> notify) {
  if (notifying_++ == 0) notifiedAt_ = reactor.now();
  co_await offloaded(reactor, std::move(notify));
  if (--notifying_ == 0) notified_.fire();
}

Task<void> FuseEdge::disconnect() {
  // A notification keeps /dev/fuse open, and may wait for a page that a request has locked. So
  // requests must get their replies until all notifications have returned.
  while (notifying_ != 0) co_await notified_.wait();
  // Closing /dev/fuse ends the connection. An unconnected /dev/fuse takes the descriptor's number,
  // because libfuse still uses that number. libfuse then finds the connection ended, and does not
  // unmount the directory, which may hold another filesystem by then.
  if (const int unconnected = ::open("/dev/fuse", O_RDWR | O_CLOEXEC | O_NONBLOCK);
      unconnected >= 0) {
    ::dup3(unconnected, fuse_session_fd(session_), O_CLOEXEC);
    ::close(unconnected);
  }
  endServing();
}

void FuseEdge::endServing() {
  fuse_session_exit(session_);
  serving_.set();
  const uint64_t one = 1;
  (void)!::write(quit_, &one, sizeof one);
}

Task<void> FuseEdge::serve(std::function<void()> onGone) {
  scope_.spawn(dismissCallers());
  scope_.spawn(watchSuspends());
  resumeUnfinished();
  while (fuse_session_exited(session_) == 0) {
    if (holding()) {
      co_await serving_.wait();
      continue;
    }
    if (takeRequests() == Taken::kGone) break;
    int events = co_await reactor.pollFd(ready_, POLLIN);
    if (events < 0 && events != -EINTR) break;
  }
  mounted_ = false;
  gone_.set();
  refills.endWaits();
  if (!handedOver_) onGone();
  for (auto& [unique, say] : std::exchange(onGivenUp, {})) say();
  co_await scope_.join();
}

FuseEdge::Taken FuseEdge::takeRequests() {
  const int fd = fuse_session_fd(session_);
  for (int n = 0; n < kRequestsPerTurn; ++n) {
    if (fuse_session_exited(session_) != 0) return Taken::kGone;
    if (receive_.empty() || receiveTaken_) receive_ = env.buffers.get(kReceiveBytes);
    receiveTaken_ = false;
    const ssize_t got = memory_ != nullptr ? memory_->readRequest(fd, receive_.bytes())
                                           : ::read(fd, receive_.data(), receive_.size());
    if (got < 0) {
      if (errno == EINTR || errno == ENOENT)
        continue;  // ENOENT: the request was interrupted before it was read
      if (errno == EAGAIN) return Taken::kAll;
      if (errno != ENODEV)
        env.log.error("reading /dev/fuse failed", {{"reason", std::strerror(errno)}});
      return Taken::kGone;
    }
    auto* header = reinterpret_cast<fuse_in_header*>(receive_.data());
    header->nodeid = inodeOf(header->nodeid).value;
    dispatch({receive_.data(), static_cast<size_t>(got)});
  }
  return Taken::kSome;
}

void FuseEdge::dispatch(std::span<uint8_t> request) {
  const auto* header = reinterpret_cast<const fuse_in_header*>(request.data());
  if (header->opcode == FUSE_NOTIFY_REPLY) {
    refills.retrieved(header->unique,
                      request.subspan(sizeof *header + sizeof(fuse_notify_retrieve_in)));
    return;
  }
  if (refusing_) {
    (void)tell(header->unique, ENOTCONN, {});
    return;
  }
  if (header->opcode == FUSE_INTERRUPT && interruptsParked(request)) return;
  callers_.asked(request, reactor.now());
  underWay_.asked(request);
  tracers_.asked(request, longSetxattr_);
  load_.asked(request, longSetxattr_);
  if (followsLookup(header->opcode)) names_.asked(header->pid);
  const std::string_view raw(reinterpret_cast<const char*>(request.data()), request.size());
  if (replays.take(raw)) return;
  if (squashesRootTo && isChangeByRoot(raw))
    run(header->unique, "root_squash", handleSquashed(std::string(raw)));
  else
    handle(request);
}

Task<Result<void>> FuseEdge::handleSquashed(std::string request) {
  CO_TRY(co_await squashRequest(*this, *squashesRootTo, request));
  if (co_await unwanted()) co_return fail(Errc::kCanceled, "the calling process was killed");
  handle({reinterpret_cast<uint8_t*>(request.data()), request.size()});
  co_return Result<void>{};
}

void FuseEdge::handle(std::span<uint8_t> request) {
  const auto* header = reinterpret_cast<const fuse_in_header*>(request.data());
  if (takeNewer(*this, request)) return;
  taking_ = header->unique;
  takingBytes_ = {reinterpret_cast<const char*>(request.data()), request.size()};
  if (header->opcode == FUSE_INIT) {
    init_ = takingBytes_;
    longSetxattr_ = offersLongSetxattr(request);
    deposit();
  }
  clearsSuid_ =
      flaggedToClearSuid(request, {reinterpret_cast<const uint8_t*>(init_.data()), init_.size()});
  fuse_buf buf{};
  buf.mem = request.data();
  buf.size = request.size();
  if (header->opcode == FUSE_SETXATTR && longSetxattr_) {
    const ShortSetxattr shortened = shortenSetxattr(request);
    buf.size = shortened.sizeBytes;
    clearsSuid_ = shortened.clearsSgid;
  }
  fuse_session_process_buf(session_, &buf);
}

Task<void> FuseEdge::takeAllRequests() {
  while (mounted_) {
    const Taken taken = takeRequests();
    if (taken == Taken::kGone) co_return;
    if (taken == Taken::kSome)
      co_await yield(reactor);
    else if (underWay_.full())
      co_await underWay_.nextAnswer();
    else
      co_return;
  }
}

// The RELEASE of a completed close is either in the kernel's queue, or will be once the file's
// reads and writes get their replies. Runs from the reactor loop, so no request is in the middle of
// being dispatched.
Task<void> FuseEdge::hearCloses(InodeId ino, std::shared_ptr<Event> heard) {
  co_await takeAllRequests();
  co_await underWay_.ended(ino);
  co_await takeAllRequests();
  co_await yield(reactor);  // let the dispatched operations start first
  heard->set();
}

void FuseEdge::run(fuse_req_t request, const char* op, Task<Result<void>> task) {
  ++running_;
  scope_.spawn(answered(request, taking_, env.metrics.op(op), std::move(task)));
}

void FuseEdge::run(uint64_t unique, const char* op, Task<Result<void>> task) {
  ++running_;
  scope_.spawn(answered(unique, env.metrics.op(op), std::move(task)));
}

void FuseEdge::start(Task<void> task) {
  ++running_;
  scope_.spawn(counted(std::move(task)));
}

Task<void> FuseEdge::counted(Task<void> task) {
  co_await std::move(task);
  --running_;
}

// Returns the errno to reply with, or 0 if the task has replied.
Task<int> FuseEdge::outcome(uint64_t unique, OpMetrics& metrics, Task<Result<void>> task) {
  OpTimer timer(metrics, env.reactor.clock());
  Result<void> result = fail(Errc::kBadMessage, "malformed reply from a server");
  const auto begun = begun_.emplace(begun_.end(), unique, reactor.now());
  bool gone = false;
  onGivenUp[unique] = [&gone] { gone = true; };
  try {
    result = co_await std::move(task).unless(gone);
  } catch (const kj::Exception&) {  // `result` already holds the error
  }
  --running_;
  begun_.erase(begun);
  onGivenUp.erase(unique);
  timer.done(result);
  if (result) co_return 0;
  const int err = errnoOf(result.error().code);
  if (err == EIO) noteIoError(result.error().text());
  co_return err;
}

// A program that retries a refused call must not fill the disk of the log.
void FuseEdge::noteIoError(std::string reason) {
  constexpr Duration kRepeatAfter = 10s;
  ++ioErrors_;
  if (reason == loggedIoError_ && reactor.now() - loggedIoErrorAt_ < kRepeatAfter) return;
  env.log.warning("I/O error", {{"reason", reason}});
  loggedIoError_ = std::move(reason);
  loggedIoErrorAt_ = reactor.now();
}

Duration FuseEdge::longestWait() const {
  for (const auto& [unique, at] : begun_)
    if (!lockWaits.contains(unique)) return reactor.now() - at;
  return {};
}

Task<void> FuseEdge::answered(fuse_req_t request, uint64_t unique, OpMetrics& metrics,
                              Task<Result<void>> task) {
  if (int err = co_await outcome(unique, metrics, std::move(task)); err != 0)
    fuse_reply_err(request, err);
}

Task<void> FuseEdge::answered(uint64_t unique, OpMetrics& metrics, Task<Result<void>> task) {
  if (int err = co_await outcome(unique, metrics, std::move(task)); err != 0)
    answer(unique, err, {});
}

int FuseEdge::answer(uint64_t unique, int error, std::string_view payload) {
  if (!expected(unique)) return -ENOENT;
  return tell(unique, error, payload);
}

int FuseEdge::tell(uint64_t unique, int error, std::string_view payload) {
  fuse_out_header header{static_cast<uint32_t>(sizeof header + payload.size()), -error, unique};
  iovec iov[] = {{&header, sizeof header}, {const_cast<char*>(payload.data()), payload.size()}};
  answering(unique, iov);
  return ::writev(fuse_session_fd(session_), iov, 2) < 0 ? -errno : 0;
}

bool FuseEdge::expected(uint64_t unique) {
  const auto swallowed = callers_.swallowed(unique);
  if (!swallowed) return true;
  if (!swallowed->changed) return false;
  // The kernel assumes that the request failed. Invalidate all attributes, because links and
  // renames change inodes that the request does not name.
  for (InodeId ino : swallowed->files)
    if (ino) startDrop(ino);
  doubtAllAttrs();
  return false;
}

Task<void> FuseEdge::dismissCallers() {
  constexpr Duration kPatience = 1s;  // age of a request at which its caller is checked
  while (!co_await gone_.waitFor(kPatience)) {
    const std::vector<uint64_t> dying = callers_.abandoned(reactor.now() - kPatience);
    if (dying.empty()) continue;
    for (uint64_t unique : dying)
      if (auto given = onGivenUp.extract(unique)) given.mapped()();
    fs.withdrawMutations();
    for (uint64_t unique : dying) (void)tell(unique, EINTR, {});
  }
}

Buffer FuseEdge::takeWritten(const char* data, size_t size) {
  auto* bytes = reinterpret_cast<const uint8_t*>(data);
  if (size < kSliceFrom) return env.buffers.copyOf({bytes, size});
  receiveTaken_ = true;
  return receive_.slice(static_cast<size_t>(bytes - receive_.data()), size);
}

Task<Result<void>> replyDone(fuse_req_t request, Task<Result<void>> task) {
  CO_TRY(co_await std::move(task));
  fuse_reply_err(request, 0);
  co_return Result<void>{};
}

}  // namespace cairn::client
