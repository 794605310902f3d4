// The FUSE edge: turns kernel requests into calls of client::Filesystem, and results into replies.
// libfuse3's low-level API parses the requests and formats the replies. /dev/fuse is polled on the
// reactor and read without blocking, so one thread handles FUSE, network and timers. The kernel's
// inode number is the InodeId, except at the top of a mounted subdirectory (nodeOf). The edge keeps
// only a KnownInode for each inode.
//
// The kernel checks permissions (mount option default_permissions), using the attributes in our
// replies.
//
// The kernel's caches never show stale data. The kernel may cache a reply only while this client
// holds a lease. A recall invalidates the caches through the hooks of client/core/kernel_cache.h:
//   - Attributes are invalidated without locks. Invalid attributes also prevent stale reads,
//     because the kernel serves a file's cached pages only while the file's attributes are valid.
//     New attributes would make those pages readable again. So a reply with attributes waits
//     (settledAttr) in two cases:
//       - Stale pages of the file are being dropped.
//       - A write to the file is waiting for its lease. The kernel has already copied the write's
//         data into its pages, and readers must not see that data yet.
//   - Pages are dropped on a thread of the thread pool. The drop skips pages that are locked by
//     requests waiting in this client (page_drops.h).
//   - Names get a short timeout, and a recall waits until that timeout expires (kernel_names.h).
//     Names are not invalidated, for two reasons. First, an invalidation needs the directory's
//     lock, and a request that waits for this client may hold that lock. Second, invalidating the
//     name of a directory would detach filesystems mounted on that directory, and would break
//     getcwd(2) for processes inside it. The edge does not raise the FUSE epoch (Linux 6.16)
//     either: that would invalidate all names, with the same harm.
//
// A mount's own writes need care too. The edge drops pages that the kernel has filled with old data
// during a write (refills.h). It also answers some requests for attributes with an old mtime on
// purpose, so that the kernel keeps its pages (page_keeper.h).
//
// After a reply to a lookup or create, the kernel sets up the inode only when the requesting
// process runs again and *consumes* the reply. Until then an invalidation of the inode fails, so
// the edge repeats the invalidation until it succeeds.
//
// These repetitions would never end if the kernel has *replaced* the inode. The kernel replaces an
// inode when a reply has a new generation, as for a directory that is restored from the trash. The
// old inode keeps its share of the lookup count, but no invalidation finds it. So for a replaced
// inode, the edge invalidates only once, and does not let the kernel cache the attributes from a
// lookup.
//
// Reads and mappings cannot go past the file size that the kernel has cached, so that size must be
// current. But the kernel ignores the size in a reply in two cases.
//
// Case 1: the inode is invalidated after the request is made, but before the process consumes the
// reply. The process may consume the reply long after the edge has written it. The edge avoids such
// invalidations in three ways:
//   - Once the invalidation for a recall has succeeded, the edge does not repeat it.
//   - Dropping pages invalidates the inode too. So the edge replies to open(2) only after the
//     file's stale pages are dropped.
//   - On a recall, the edge skips the invalidation of an open file if the kernel caches nothing of
//     that file (KernelState::keepsAttrs).
//
// Case 2: between the request and its reply, a write(2) to the inode runs, or another process
// consumes an older reply. The kernel could then miss another mount's appends. So if the kernel may
// have missed a larger size, the edge pushes that size to the kernel before replying (raiseSize).
//
// When the kernel takes a new size from a reply, it zeroes its pages past that size. If the kernel
// applies the reply late, it zeroes bytes that were appended meanwhile. A mapping then writes these
// zeros back. So the edge raises a doubtful size before it answers LOOKUP or SETATTR. The kernel
// never ignores the size in a SETATTR reply. So the next raise waits until that reply is consumed.
//
// The kernel may send RELEASE after close(2) has returned, so a closed file may seem to still hold
// its locks. When client/core needs to know which locks are really held, it calls hearCloses()
// through a hook. hearCloses() fetches the outstanding RELEASE requests from the kernel.
#pragma once

#define FUSE_USE_VERSION 314
#include <fcntl.h>
#include <fuse3/fuse_lowlevel.h>

#include <algorithm>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "client/core/filesystem.h"
#include "client/core/kernel_cache.h"
#include "client/core/succession.h"
#include "client/fuse/callers.h"
#include "client/fuse/crash_memory.h"
#include "client/fuse/failed_writes.h"
#include "client/fuse/kernel_names.h"
#include "client/fuse/load_meter.h"
#include "client/fuse/page_drops.h"
#include "client/fuse/page_keeper.h"
#include "client/fuse/processes.h"
#include "client/fuse/refills.h"
#include "client/fuse/replays.h"
#include "client/fuse/successor_hooks.h"
#include "client/fuse/tracers.h"
#include "client/fuse/under_way.h"
#include "common/base/env.h"
#include "common/metrics/metrics.h"
#include "common/reactor/pulse.h"
#include "common/reactor/sync.h"
#include "common/reactor/system_clock.h"
#include "common/reactor/uring_reactor.h"

namespace cairn::client {

// An open file. The kernel identifies it by a number in fuse_file_info.fh (FuseEdge::newOpenId).
struct OpenFile {
  OpenFile(const Filesystem::Opened& opened, int openFlags)
      : handle(opened.handle),
        ino(opened.attr.ino),
        writable((openFlags & O_ACCMODE) != O_RDONLY),
        direct((openFlags & O_DIRECT) != 0) {}
  std::shared_ptr<Handle> handle;
  const InodeId ino;
  const bool writable;
  const bool direct;    // its reads bypass the page cache
  bool closed = false;  // a descriptor was closed, and no write has followed
  bool setId = false;   // the file had set-id bits before a write; see privileges.h
  FailedWrites failed;
  CrashNote note;
};

// An open directory. It keeps the page of entries that was fetched last. The kernel reads entries
// in small portions, and the page serves these reads without round trips to the MDS.
struct OpenDir {
  InodeId ino;
  DirPage page;
  std::vector<KernelCache::Stamp> stamps;  // one for each entry of `page`, if `plus` is set
  size_t position = 0;                     // next entry of `page` to give
  uint64_t lastCookie = 0;                 // the offset at which the kernel continues
  bool plus = false;                       // `page` was fetched with attributes
  bool loaded = false;
  bool quiet = false;      // opened with O_NOATIME
  bool namesSnap = false;  // the next reply begins with `.snap`; see FuseEdge::seekingSnap
  CrashNote note;
};

class FuseEdge {
 public:
  // The mount shows the directory `top`. `memory` is null without the option `restart`.
  FuseEdge(Env& env, UringReactor& reactor, Filesystem& fs, InodeId top, CrashMemory* memory);
  ~FuseEdge();
  FuseEdge(const FuseEdge&) = delete;
  FuseEdge& operator=(const FuseEdge&) = delete;

  // Mounts the filesystem on `directory`, which the caller has already checked (see mount.h).
  // `arguments`: "-o" options for libfuse.
  Result<void> mount(const std::string& directory, const std::vector<std::string>& arguments);
  // In place of mount(): continues the mount of a predecessor. Requires: see Succession::restore().
  Result<void> takeOver(schema::Handover::Reader in, const std::vector<std::string>& arguments);
  // Like takeOver(), for a predecessor that has crashed.
  Result<void> restart(schema::Handover::Reader in, const std::vector<std::string>& arguments);
  // Passes the input of restart() to SuccessorHooks::deposit. Call before serve(), and after each
  // change of the state that Succession::saveSettings() saves.
  void deposit();
  // Hands the mount over (README.md), and ends serve() without a call of `onGone`. The successor
  // then answers the request `unique`. After a failure, the mount goes on as before.
  Task<Result<void>> reload(uint64_t unique);
  [[nodiscard]] bool reloading() const { return reloading_; }
  SuccessorHooks successor;
  bool ignoresCase = false;                 // the mount option nocase
  bool openLocks = false;                   // the mount option openlocks
  std::optional<LocalUser> squashesRootTo;  // see root_squash.h
  bool synchronous = false;                 // the mount option `sync`
  // Serves until the kernel ends the mount or quit() is called. Then calls `onGone`, and completes
  // every request that was already read.
  Task<void> serve(std::function<void()> onGone);
  // Ends the connection to the kernel. Programs that still use the mount get errors.
  void quit();
  [[nodiscard]] bool mounted() const { return mounted_; }
  // The closed files whose RELEASE has not arrived. The kernel drops the queued RELEASEs when it
  // ends the mount. The result is empty after quit(), because quit() can end a mount that is still
  // in use. A file that seems closed may then still be open through a second descriptor.
  [[nodiscard]] std::vector<std::shared_ptr<Handle>> unreleased() const;

  // Call for each reply to the kernel. Returns true only for the first reply, which answers INIT.
  bool firstAnswer() { return std::exchange(unanswered_, false); }
  // Whether the reply to a request must be written. False if the requesting process was killed, and
  // the edge has already answered the request with EINTR.
  [[nodiscard]] bool expected(uint64_t unique);
  // Call when the reply is being written. `reply` begins with the fuse_out_header.
  void answering(uint64_t unique, std::span<const iovec> reply) {
    if (memory_ != nullptr) memory_->answered(unique);
    underWay_.answered(unique);
    tracers_.answered(unique, reply);
    load_.answered(unique, reply);
  }
  Result<TracePipe> addTracer() { return tracers_.add(); }
  // The age of the oldest running request, other than a wait for a file lock. 0 if there is none.
  [[nodiscard]] Duration longestWait() const;

  // ---- For the operations, that is, the handlers of the kernel's requests ----
  Env& env;
  UringReactor& reactor;
  Filesystem& fs;
  KernelCache& cache;
  Processes processes;
  PageKeeper pageKeeper;
  Replays replays{*this};
  Refills refills{reactor, std::bind_front(&FuseEdge::retrieve, this)};
  // To open a directory by its file handle, the kernel looks up "..", and then searches a listing
  // of that parent for the directory's name. Listings omit `.snap`, so the search for it would fail
  // with ESTALE. So when a thread looks up ".." in a `.snap`, this map records the thread's id and
  // the parent. If that thread opens the parent next, the listing includes `.snap`.
  std::unordered_map<uint32_t, InodeId> seekingSnap;

  // The kernel requires the node id 1 for the top of a mount. The top directory therefore swaps its
  // number with the root of the filesystem. The id in a request's header is translated when the
  // request is read. A handler must translate any other id that can name a directory. st_ino stays
  // as it is.
  [[nodiscard]] uint64_t nodeOf(InodeId ino) const {
    return (ino == top_ ? kRootInode : ino == kRootInode ? top_ : ino).value;
  }
  [[nodiscard]] InodeId inodeOf(uint64_t node) const { return InodeId(nodeOf(InodeId(node))); }
  [[nodiscard]] InodeId top() const { return top_; }

  // The caller's ids as the kernel sent them.
  static Caller threadOf(fuse_req_t request) {
    const fuse_ctx* c = fuse_req_ctx(request);
    return {.uid = c->uid, .gid = c->gid, .pid = static_cast<uint32_t>(c->pid)};
  }
  // Like threadOf(), with the process details added from proc(5).
  Caller callerOf(fuse_req_t request) { return processes.describe(threadOf(request)); }

  // Runs `task`. If the task fails, run() replies with its errno. A task that succeeds must send
  // the reply itself.
  void run(fuse_req_t request, const char* op, Task<Result<void>> task);
  // Like run() above, for a request that libfuse does not know. `unique` is the kernel's id of the
  // request.
  void run(uint64_t unique, const char* op, Task<Result<void>> task);
  // Answers a request that libfuse does not know. Returns a negative errno if the reply cannot be
  // delivered. -ENOENT means that the request was interrupted.
  int answer(uint64_t unique, int error, std::string_view payload);
  // Returns the bytes of a write request. To avoid a large copy, the result may be a slice of the
  // request's own memory.
  Buffer takeWritten(const char* data, size_t size);

  static FuseEdge& of(fuse_req_t request) {
    return *static_cast<FuseEdge*>(fuse_req_userdata(request));
  }
  // Whether an open file's reads and writes must bypass the page cache. True for O_APPEND, because
  // the page cache would cause two problems:
  //   - The kernel would cache appended bytes at its own end-of-file offset, which may be stale.
  //   - The kernel would split a write(2) at each page that is not cached, and other clients could
  //     append between the parts.
  [[nodiscard]] static bool bypassesPages(int flags) { return (flags & O_APPEND) != 0; }
  // For a reply to the kernel. Tells `pageKeeper` of the mtime.
  struct stat statOf(const Attr& attr);
  static timespec timeOf(int64_t ns);
  // The number for a new OpenFile or OpenDir. Call before the reply to the request `unique`.
  uint64_t newOpenId(auto& opened, uint64_t unique) {
    noteOpen(opened, ++lastOpenId_, unique);
    return lastOpenId_;
  }
  // Keeps the OpenFile alive until the kernel sends its RELEASE, or until the mount ends. After a
  // forced unmount, the kernel sends no RELEASE.
  void handedOut(uint64_t id, std::shared_ptr<OpenFile> file) { open_[id] = std::move(file); }
  std::shared_ptr<OpenFile> takeBack(const fuse_file_info* info) {
    auto file = open_.extract(info->fh);
    return file ? std::move(file.mapped()) : nullptr;
  }
  [[nodiscard]] const std::shared_ptr<OpenFile>& openFile(const fuse_file_info* info) const {
    return open_.at(info->fh);
  }
  // Each running listing holds its own shared_ptr to the OpenDir. The reason is that a listing
  // continues after its process is killed, and the kernel may release the directory meanwhile.
  std::unordered_map<uint64_t, std::shared_ptr<OpenDir>> openDirs;
  // Takes time in proportion to the number of open files.
  [[nodiscard]] std::vector<OpenFile*> writersOf(InodeId ino) const {
    std::vector<OpenFile*> writers;
    for (const auto& [id, file] : open_)
      if (file->ino == ino && file->writable) writers.push_back(file.get());
    return writers;
  }
  // Records that a direct write failed; see FailedWrites. `caller` is the id of the writing thread,
  // and `end` is the offset at which the write would have ended. Send the write's error reply only
  // after writeFailed() completes.
  Task<void> writeFailed(InodeId ino, OpenFile& file, uint32_t caller, uint64_t end);
  // Gets an offset from KernelFiles::takeCachedEnd(), drops the cached pages from there on, and
  // returns the offset. An earlier call may have skipped locked pages. To drop those pages too,
  // pass that call's result as `again`.
  Task<std::optional<uint64_t>> dropCachedEnd(InodeId ino, std::optional<uint64_t> again = {});
  // Call before replying to an append; see KernelFiles::guardedAppend.
  Task<void> settleAppend(InodeId ino);
  // Call before replying to an fallocate that may have extended the file.
  Task<void> settleAllocation(InodeId ino);
  // Drops the pages that Refills::watch() has found stale, if any.
  Task<void> dropRefilled(InodeId ino, Refills::Stale stale);
  // Adds one to the kernel's lookup count of the inode.
  void entryGiven(const fuse_entry_param& entry);
  struct KnownInode {
    uint64_t lookups = 0;
    uint32_t generation = 0;
    uint32_t type = 0;      // the S_IFMT bits; 0 after a crash, until the next lookup
    bool replaced = false;  // `lookups` may include an older generation; see the top of this file

    // The value of `replaced` once the kernel has `entry`.
    [[nodiscard]] bool replacedAfter(const fuse_entry_param& entry) const;
  };
  // All zeros if the kernel does not have the inode.
  [[nodiscard]] KnownInode known(InodeId ino) const;
  // Subtracts `count` from the kernel's lookup count of the inode.
  void entriesForgotten(InodeId ino, uint64_t count);
  // Builds an entry reply that has a cache timeout for the attributes, but none for the name.
  [[nodiscard]] fuse_entry_param entryOf(const Attr& attr);
  // Builds an entry reply that has cache timeouts for both the attributes and the name. The caller
  // must send the returned entry as the reply to `request` at once.
  [[nodiscard]] fuse_entry_param entryOf(fuse_req_t request, InodeId dir, const std::string& name,
                                         const Attr& attr);
  // Await this before replying to a rename. On the reply, the kernel moves the cached name from the
  // directory `from` to the directory `to`, and the name keeps its timeout. If the kernel must not
  // cache the name in `to`, nameMoves() waits for that timeout to expire.
  Task<void> nameMoves(InodeId from, InodeId to, std::string newName);
  // Waits until all names that the kernel has cached in `dir` have expired.
  Task<void> namesRunOut(InodeId dir) { return names_.runOut(dir); }
  // Seconds for which the kernel may cache the attributes of a reply that is sent now.
  [[nodiscard]] double attrTimeout(InodeId ino);
  // Starts dropping the kernel's cached pages of the file. Call when those pages may be stale.
  void startDrop(InodeId ino);
  [[nodiscard]] bool dropping(InodeId ino) const { return drops_.underWay(ino); }
  // A callback for each request, by request id. The callback runs at most once, when the reply is
  // not wanted any more: either the requesting process was killed, or the kernel ended the mount.
  // The default callback sets the operation's cancellation flag (unwanted() in
  // common/reactor/task.h). An operation may install its own callback instead.
  std::unordered_map<uint64_t, std::function<void()>> onGivenUp;
  // Starts a background task. serve() waits for it before returning.
  void start(Task<void> task);
  // The id of the request that is being dispatched.
  [[nodiscard]] uint64_t taking() const { return taking_; }
  // The bytes of that request.
  [[nodiscard]] std::string_view takingBytes() const { return takingBytes_; }
  // A wait for a file lock can last for ever, so a reload *parks* it: the wait is interrupted, the
  // request stays unanswered, and is dispatched again later. A request that is dispatched while
  // holding() is true must not begin to wait.
  std::unordered_map<uint64_t, std::shared_ptr<LockWait>> lockWaits;  // by request id
  [[nodiscard]] bool holding() const { return !serving_.isSet(); }
  void park(uint64_t unique, std::string request);
  // Whether the request being dispatched has the kernel's flag to clear set-id bits (privileges.h).
  [[nodiscard]] bool clearsSuid() const { return clearsSuid_; }
  // Whether the kernel sends that flag with SETXATTR too.
  [[nodiscard]] bool longSetxattr() const { return longSetxattr_; }
  // Waits until no pages of the inode are being dropped.
  Task<void> dropped(InodeId ino) { return drops_.ended(ino); }
  // The requesting thread, if it may be checking permissions.
  using Checker = std::optional<uint32_t>;
  // Returns the attributes once they are safe to send to the kernel, that is, once they cannot make
  // a stale page readable (see the top of this file). For `toRead`, see Filesystem::getattr.
  // Reply before the next suspension.
  struct Settled {
    Attr attr;
    double timeoutSec = 0;
  };
  Task<Result<Settled>> settledAttr(InodeId ino, bool toRead, Checker checker = {});
  // If doubtsSize() is true, await settleSize() before any other reply with attributes. The kernel
  // must not cache that reply.
  [[nodiscard]] bool doubtsSize(InodeId ino) const;
  Task<void> settleSize(Attr& attr, Checker checker = {});
  // Call when `thread` gets a reply that must be consumed before the next raise.
  void sizeForced(InodeId ino, uint32_t thread) { names_.giveSize(ino, thread); }

 private:
  // kAll: the kernel's queue is empty. kSome: the queue may hold more requests. kGone: the mount
  // has ended.
  enum class Taken : uint8_t { kAll, kSome, kGone };
  // Reads and dispatches a limited number of the kernel's queued requests.
  Taken takeRequests();
  void dispatch(std::span<uint8_t> request);
  void dispatch(std::string& request) {
    dispatch({reinterpret_cast<uint8_t*>(request.data()), request.size()});
  }
  // The second half of dispatch(): passes the request to its handler.
  void handle(std::span<uint8_t> request);
  Task<Result<void>> handleSquashed(std::string request);
  // `name` is the mount's name in error messages.
  Result<void> makeSession(const std::string& name, const std::vector<std::string>& arguments);
  Result<void> attach(const std::string& name, int fd);
  void endServing();
  Task<void> counted(Task<void> task);
  Task<void> takeAllRequests();
  Task<void> hearCloses(InodeId ino, std::shared_ptr<Event> heard);
  int tell(uint64_t unique, int error, std::string_view payload);
  Task<int> outcome(uint64_t unique, OpMetrics& metrics, Task<Result<void>> task);
  void noteIoError(std::string reason);
  Task<void> answered(fuse_req_t request, uint64_t unique, OpMetrics& metrics,
                      Task<Result<void>> task);
  Task<void> answered(uint64_t unique, OpMetrics& metrics, Task<Result<void>> task);
  Task<void> forget(InodeId ino, KernelCache::Cached what);
  // On completion, the kernel's cached size is at least `size`.
  // `thread`, if given, is set to the id of the pool thread that calls the kernel, just before that
  // call.
  Task<void> raiseSize(InodeId ino, uint64_t size,
                       std::shared_ptr<std::atomic<uint32_t>> thread = {});
  bool skipsRaise(InodeId ino, Checker checker);  // see KernelFiles::takeNewRights
  Task<void> endDoubtInTurn(InodeId ino);
  Task<void> endDoubt(InodeId ino, std::shared_ptr<std::atomic<uint32_t>> thread = {});
  Task<void> settleFill(InodeId ino);  // see KernelFiles::onMappedFill
  // Invalidates the kernel's cached attributes. Returns false if the kernel does not have the
  // inode.
  [[nodiscard]] bool forgetAttr(InodeId ino);
  // On completion, the kernel's cached attributes are invalid.
  Task<void> attrForgotten(InodeId ino);
  // Starts a background pass that invalidates the kernel's cached attributes of all inodes. If a
  // pass is already running, one more pass follows it.
  void doubtAllAttrs();
  Task<void> forgetAllAttrs();
  // Calls doubtAllAttrs() after each suspend of the machine. Runs until `gone_` is set.
  Task<void> watchSuspends();
  // Replies EINTR to callers that were killed. Runs until `gone_` is set.
  Task<void> dismissCallers();
  Task<void> dropPages(InodeId ino, std::shared_ptr<PageDrops::Walk> walk);
  bool retrieve(uint64_t unique, InodeId ino, Refills::Span bytes);  // see Refills::Retrieve
  // Runs `notify`, which sends notifications to the kernel and may block, on a pool thread.
  Task<void> notifyOnPool(std::function<void()> notify);
  Task<void> disconnect();

  // edge_reload.cc
  // While on, serve() leaves requests in the kernel's queue.
  void hold(bool on);
  // If the FUSE_INTERRUPT is for a parked request, answers that request and returns true.
  bool interruptsParked(std::span<const uint8_t> request);
  Result<void> settle();
  Task<Result<void>> handOverWhenSettled(uint64_t unique);
  void save(schema::Handover::Builder out, uint64_t unique) const;
  Result<void> reattach(schema::Handover::Edge::Reader in,
                        const std::vector<std::string>& arguments);
  OpenFile& inheritFile(uint64_t id, const std::shared_ptr<Handle>& handle, int flags);
  OpenDir& inheritDirectory(uint64_t id, InodeId ino, bool quiet);

  // edge_restart.cc
  void noteOpen(OpenFile& file, uint64_t id, uint64_t unique);
  void noteOpen(OpenDir& dir, uint64_t id, uint64_t unique);
  void noteCached(InodeId ino);
  void noteInherited(std::string request);
  void resumeUnfinished();

  const InodeId top_;
  CrashMemory* const memory_;
  std::unordered_map<InodeId, CrashNote> cachedNotes_;
  std::map<uint64_t, std::string> unfinished_;  // the requests of a crashed predecessor, by id
  KernelFiles& files_;
  fuse_session* session_ = nullptr;
  int ready_ = -1;  // an epoll instance that watches /dev/fuse and quit_
  int quit_ = -1;   // an eventfd
  bool mounted_ = false;
  bool refusing_ = false;  // set by quit(): new requests fail
  bool unanswered_ = true;
  bool forgettingAll_ = false, forgetAgain_ = false;
  Duration suspended_ = suspendedTime(reactor.clock());  // as watchSuspends() has last seen it
  // The raiseSize() calls in progress for settleFill(), by inode and SizeDoubt::growth.
  std::map<std::pair<InodeId, uint64_t>, std::shared_ptr<std::atomic<uint32_t>>> raising_;
  Semaphore raiseTurns_{reactor, 2};
  std::unordered_map<InodeId, std::shared_ptr<Semaphore>> fileTurns_;
  std::unordered_map<uint64_t, std::shared_ptr<OpenFile>> open_;
  uint64_t lastOpenId_ = 0;
  std::unordered_map<InodeId, KnownInode> known_;
  Buffer receive_;  // where the next request lands
  bool receiveTaken_ = false;
  uint64_t taking_ = 0;
  std::string_view takingBytes_;
  std::string init_;        // the kernel's first request
  size_t running_ = 0;      // tasks of run(), start() and forget()
  size_t unforgotten_ = 0;  // waiting calls of attrForgotten(); they may need a FORGET
  bool reloading_ = false, handedOver_ = false;
  Event serving_{reactor};  // see hold()
  TimePoint heldAt_{};
  std::map<uint64_t, std::string> parked_;  // by request id, which grows
  bool clearsSuid_ = false, longSetxattr_ = false;
  std::list<std::pair<uint64_t, TimePoint>> begun_;  // the requests in run(), oldest first
  uint64_t& ioErrors_ = env.metrics.counter("mount_io_errors", "Requests that failed with EIO");
  std::string loggedIoError_;  // the reason of the last one in the log
  TimePoint loggedIoErrorAt_;
  Callers callers_;
  UnderWay underWay_;
  size_t notifying_ = 0;    // calls of notifyOnPool() in progress
  TimePoint notifiedAt_{};  // when `notifying_` last rose from 0
  Pulse notified_;          // fires when `notifying_` reaches 0
  Event gone_;              // the mount has ended
  TaskScope scope_;
  PageDrops drops_;
  KernelNames names_;
  Tracers tracers_;
  LoadMeter load_;
};

inline OpenFile& openFileOf(fuse_req_t request, const fuse_file_info* info) {
  return *FuseEdge::of(request).openFile(info);
}
inline std::shared_ptr<Handle> handleOf(fuse_req_t request, const fuse_file_info* info) {
  return openFileOf(request, info).handle;
}

// Like Filesystem::lookup(), but follows the option nocase.
Task<Result<Attr>> lookUpEntry(FuseEdge& edge, InodeId dir, std::string name);

// Replies success when `task` has succeeded.
Task<Result<void>> replyDone(fuse_req_t request, Task<Result<void>> task);

// If a setxattr request is a command (control.h), starts that command and returns true.
bool takeControlXattr(fuse_req_t request, InodeId ino, std::string_view name,
                      std::string_view value);
// If an ioctl is one of chattr(1) or lsattr(1), starts it and returns true.
bool takeFlagIoctl(fuse_req_t request, InodeId ino, unsigned command, std::string_view argument);

// Each function adds the callbacks of one source file to the table.
void addNamespaceOps(fuse_lowlevel_ops& ops);
void addAttributeOps(fuse_lowlevel_ops& ops);
void addFileOps(fuse_lowlevel_ops& ops);
void addLockOps(fuse_lowlevel_ops& ops);
void addDirectoryOps(fuse_lowlevel_ops& ops);
void addControlOps(fuse_lowlevel_ops& ops);

// Takes the lock of the option openlocks, if this open needs one. `info.fh` must be set.
Task<Result<void>> lockOpened(FuseEdge& edge, std::shared_ptr<Handle> handle, fuse_file_info info,
                              uint32_t pid);

}  // namespace cairn::client
