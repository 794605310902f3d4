// The part of FuseEdge that fills and invalidates the kernel's cache: attributes, names, sizes and
// pages. The rules are in edge.h.
#include <linux/fuse.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

#include "client/fuse/edge.h"
#include "client/fuse/seek.h"
#include "common/logging/log.h"
#include "common/reactor/system_clock.h"

namespace cairn::client {

namespace {

// Returns an address that neither this process nor the kernel on its behalf can read.
void* unreadable() {
  static void* const page = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return page;
}

double seconds(Duration d) {
  return std::chrono::duration<double>(d).count();
}

Task<void> setAfter(Task<void> task, std::shared_ptr<Event> done) {
  co_await std::move(task);
  done->set();
}

}  // namespace

timespec FuseEdge::timeOf(int64_t ns) {
  timespec t;
  t.tv_sec = ns / 1'000'000'000;
  t.tv_nsec = ns % 1'000'000'000;
  if (t.tv_nsec < 0) {
    t.tv_nsec += 1'000'000'000;
    --t.tv_sec;
  }
  return t;
}

struct stat FuseEdge::statOf(const Attr& a) {
  pageKeeper.shown(a.ino, a.mtimeNs);
  struct stat st{};
  st.st_ino = a.ino.value;
  st.st_mode = a.mode;
  st.st_nlink = a.nlink;
  st.st_uid = a.uid;
  st.st_gid = a.gid;
  st.st_rdev = a.rdev;
  st.st_size = static_cast<off_t>(S_ISDIR(a.mode) ? kBlockSize : a.size);
  // readdir(3) uses a buffer of this size, and Linux allocates as much for each request to fill it.
  // With 1 MiB, listing a small directory took twice as long.
  st.st_blksize = static_cast<blksize_t>(S_ISDIR(a.mode) ? kBlockSize : kPreferredIoBytes);
  st.st_blocks = static_cast<blkcnt_t>(a.blocks512);
  st.st_atim = timeOf(a.atimeNs);
  st.st_mtim = timeOf(a.mtimeNs);
  st.st_ctim = timeOf(a.ctimeNs);
  return st;
}

double FuseEdge::attrTimeout(InodeId ino) {
  noteCached(ino);
  return dropping(ino) ? 0 : seconds(cache.mayCache(ino));
}

fuse_entry_param FuseEdge::entryOf(const Attr& attr) {
  fuse_entry_param e{};  // with a timeout of zero for the name
  e.ino = nodeOf(attr.ino);
  // The kernel's root has generation 0. With any other, an older kernel marks the root as bad.
  e.generation = attr.ino == top_ ? 0 : attr.generation;
  e.attr = statOf(attr);
  e.attr_timeout = attrTimeout(attr.ino);
  if (known(attr.ino).replacedAfter(e)) e.attr_timeout = 0;
  return e;
}

fuse_entry_param FuseEdge::entryOf(fuse_req_t request, InodeId dir, const std::string& name,
                                   const Attr& attr) {
  fuse_entry_param e = entryOf(attr);
  const Duration longest = cache.mayCacheName(dir, name, attr.ino);
  if (longest == KernelCache::kPermanentName)
    e.entry_timeout = seconds(KernelNames::kTimeout);
  else if (longest >= KernelNames::kTimeout)
    e.entry_timeout = seconds(names_.give(dir, threadOf(request).pid));
  return e;
}

Task<void> FuseEdge::nameMoves(InodeId from, InodeId to, std::string newName) {
  if (from == to) co_return;
  if (cache.mayCacheName(to, newName, {}) >= KernelNames::kTimeout)
    names_.moved(from, to);
  else
    co_await names_.runOut(from);
}

// Fetching the attributes recalls the file's writers. While they go on writing, each fetch causes a
// new wait or finds a new size. So the number of fetches is limited, and a raise ends them. The
// last attributes were true during this request, but after a wait the kernel must not cache them.
Task<Result<FuseEdge::Settled>> FuseEdge::settledAttr(InodeId ino, bool toRead, Checker checker) {
  auto attr = co_await fs.getattr(ino, toRead);
  bool raised = false;  // the kernel has been told the size in `attr`, or a later one
  for (int fetchesLeft = toRead ? 8 : 2; attr;) {
    if (dropping(ino)) {
      co_await dropped(ino);
    } else if (files_.writeWaits(ino)) {
      co_await files_.writesAdmitted(ino);
    } else if (!raised && doubtsSize(ino)) {
      if (skipsRaise(ino, checker)) co_return Settled{*attr, 0};
      co_await endDoubtInTurn(ino);
      raised = true;
      fetchesLeft = std::min(fetchesLeft, 0);
    } else {
      if (!raised) files_.takeNewRights(ino);  // this reply counts too
      co_return Settled{*attr, fetchesLeft < 0 ? 0 : attrTimeout(ino)};
    }
    if (--fetchesLeft >= 0) attr = co_await fs.getattr(ino, toRead);
  }
  co_return fail(attr.error());
}

bool FuseEdge::doubtsSize(InodeId ino) const {
  const auto doubt = files_.sizeDoubt(ino);
  return doubt.growth != 0 && doubt.size != 0;
}

bool FuseEdge::skipsRaise(InodeId ino, Checker checker) {
  if (!checker || !files_.takeNewRights(ino)) return false;
  sizeForced(ino, *checker);
  return true;
}

Task<void> FuseEdge::settleSize(Attr& attr, Checker checker) {
  if (skipsRaise(attr.ino, checker)) co_return;
  constexpr int kMostRaises = 8;
  for (int i = 0; i < kMostRaises && doubtsSize(attr.ino); ++i) {
    co_await endDoubtInTurn(attr.ino);
    attr.size = std::max(attr.size, files_.sizeDoubt(attr.ino).size);
  }
}

Task<void> FuseEdge::writeFailed(InodeId ino, OpenFile& file, uint32_t caller, uint64_t end) {
  auto attr = co_await fs.getattr(ino);
  const uint64_t size = attr ? attr->size : 0;
  if (size != 0) co_await raiseSize(ino, size);
  file.failed.failed(caller, size, end, reactor.now());
}

Task<std::optional<uint64_t>> FuseEdge::dropCachedEnd(InodeId ino, std::optional<uint64_t> again) {
  std::optional<uint64_t> end = files_.takeCachedEnd(ino);
  if (again) end = std::min(*again, end.value_or(*again));
  if (end && mounted_) co_await drops_.drop(ino, {roundDown(*end, pageBytes()), UINT64_MAX});
  co_return end;
}

Task<void> FuseEdge::settleAppend(InodeId ino) {
  const auto append = files_.guardedAppend(ino);
  if (!append) co_return;
  co_await raiseSize(ino, append->to);
  const uint64_t page = roundDown(append->from, pageBytes());
  if (mounted_) co_await drops_.drop(ino, {page, page + pageBytes()});
  if (files_.writeWaits(ino)) {  // the drop has skipped the pages of those writes
    co_await files_.writesAdmitted(ino);
    if (mounted_) co_await drops_.drop(ino, {page, page + pageBytes()});
  }
  // If the appending process was killed, the next append may have begun.
  if (files_.guardedAppend(ino) == append) files_.endGuard(ino);
}

// After the reply, a newer kernel zeroes its cached bytes from its own size to the new end.
// By then they may hold another mount's data, and a mapping would write the zeros back. With the
// size raised first, the kernel zeroes nothing. The drop discards stores past the old end instead.
//
// The kernel does the same before a write(2) past its size, where the mount cannot act first. Nor
// can it undo those zeros: they look like a program's (cairn-posix(7), MAPPED MEMORY).
Task<void> FuseEdge::settleAllocation(InodeId ino) {
  if (!doubtsSize(ino)) co_return;
  (void)co_await dropCachedEnd(ino);
  co_await endDoubtInTurn(ino);
}

// The kernel locks no page for this notification, so it needs no pool thread.
bool FuseEdge::retrieve(uint64_t unique, InodeId ino, Refills::Span bytes) {
  const struct {
    fuse_out_header header;
    fuse_notify_retrieve_out retrieve;
  } told{{sizeof told, FUSE_NOTIFY_RETRIEVE, 0},
         {unique, nodeOf(ino), bytes.from, static_cast<uint32_t>(bytes.to - bytes.from), 0}};
  return mounted_ && ::write(fuse_session_fd(session_), &told, sizeof told) > 0;
}

// The wait is bounded, because all pool threads may be waiting for the write's locked page.
Task<void> FuseEdge::dropRefilled(InodeId ino, Refills::Stale stale) {
  constexpr Duration kPatience = 5s;
  if (mounted_ && stale.unlocked) {
    const auto done = std::make_shared<Event>(reactor);
    start(setAfter(drops_.drop(ino, *stale.unlocked), done));
    if (!co_await done->waitFor(kPatience))
      env.log.warning(
          "the kernel has not yet dropped overwritten pages; a mapping may show old data",
          {{"inode", ino.value}});
  }
  if (mounted_ && stale.maybeLocked) start(drops_.drop(ino, *stale.maybeLocked));
}

Task<void> FuseEdge::endDoubt(InodeId ino, std::shared_ptr<std::atomic<uint32_t>> thread) {
  co_await names_.sizeConsumed(ino);
  if (doubtsSize(ino)) {
    const auto doubt = files_.sizeDoubt(ino);
    co_await raiseSize(ino, doubt.size, thread);
    files_.sizeRaised(ino, doubt);
  }
  std::erase_if(raising_, [&](const auto& call) { return call.second == thread; });
}

// A raise can wait for a request whose lease waits for a page drop. So raises must leave pool
// threads for the drops. One file takes only one of the turns.
Task<void> FuseEdge::endDoubtInTurn(InodeId ino) {
  auto& shared = fileTurns_[ino];
  if (!shared) shared = std::make_shared<Semaphore>(reactor, 1);
  const auto ofFile = shared;
  co_await ofFile->acquire();
  co_await names_.sizeConsumed(ino);
  co_await raiseTurns_.acquire();
  co_await endDoubt(ino);
  raiseTurns_.release();
  ofFile->release();
  if (ofFile.use_count() == 2) fileTurns_.erase(ino);  // no other caller waits
}

// raiseSize() cannot complete if this read has locked the last page. But once its thread sleeps,
// the size is raised. Concurrent reads share one call, or their calls could fill the pool. The wait
// is bounded, because other work may block all pool threads.
Task<void> FuseEdge::settleFill(InodeId ino) {
  constexpr Duration kPoll = 50us, kPatience = 1s;
  if (!doubtsSize(ino)) co_return;
  const std::pair key(ino, files_.sizeDoubt(ino).growth);
  const auto [call, isNew] = raising_.try_emplace(key, std::make_shared<std::atomic<uint32_t>>(0));
  const auto thread = call->second;
  if (isNew) start(endDoubt(ino, thread));
  for (const TimePoint deadline = reactor.now() + kPatience; reactor.now() < deadline;) {
    if (co_await gone_.waitFor(kPoll)) co_return;
    const auto state = *thread != 0 ? threadState(*thread) : std::nullopt;
    if (!raising_.contains(key) || (state && state->state != 'R')) co_return;
  }
  env.log.warning("the kernel has an old size of a mapped file; a write-back may zero appends",
                  {{"inode", ino.value}});
}

// Asks the kernel to store the file's last byte from an unreadable address. The kernel raises the
// size before it reads the byte. In between it waits for the page, which a request may have locked.
Task<void> FuseEdge::raiseSize(InodeId ino, uint64_t size,
                               std::shared_ptr<std::atomic<uint32_t>> thread) {
  if (!mounted_) co_return;
  co_await notifyOnPool([session = session_, ino, size, thread] {
    struct {
      fuse_out_header header;
      fuse_notify_store_out store;
    } told{{sizeof told + 1, FUSE_NOTIFY_STORE, 0}, {ino.value, size - 1, 1, 0}};
    const iovec parts[] = {{&told, sizeof told}, {unreadable(), 1}};
    if (thread) *thread = static_cast<uint32_t>(::gettid());
    (void)::writev(fuse_session_fd(session), parts, std::size(parts));  // EFAULT is expected
  });
}

bool FuseEdge::KnownInode::replacedAfter(const fuse_entry_param& entry) const {
  // Only directories get new generations. After a crash, the old one is unknown and so differs.
  return replaced ||
         (lookups != 0 && S_ISDIR(entry.attr.st_mode) && entry.generation != generation);
}

void FuseEdge::entryGiven(const fuse_entry_param& entry) {
  KnownInode& inode = known_[inodeOf(entry.ino)];
  inode = {inode.lookups + 1, static_cast<uint32_t>(entry.generation), entry.attr.st_mode & S_IFMT,
           inode.replacedAfter(entry)};
}

FuseEdge::KnownInode FuseEdge::known(InodeId ino) const {
  const auto it = known_.find(ino);
  return it != known_.end() ? it->second : KnownInode{};
}

// ---- Forgetting ----

void FuseEdge::entriesForgotten(InodeId ino, uint64_t count) {
  auto it = known_.find(ino);
  // The count is missing for the root, and can be missing after a crash.
  if (it != known_.end() && it->second.lookups > count) {
    it->second.lookups -= count;
    return;
  }
  known_.erase(ino);
  cachedNotes_.erase(ino);
  refills.forget(ino);
  pageKeeper.forget(ino);
  cache.forgotten(ino);
}

void FuseEdge::doubtAllAttrs() {
  forgetAgain_ = true;
  if (!std::exchange(forgettingAll_, true)) scope_.spawn(forgetAllAttrs());
}

Task<void> FuseEdge::forgetAllAttrs() {
  while (std::exchange(forgetAgain_, false) && mounted_) {
    std::vector<uint64_t> all;
    all.reserve(known_.size());
    for (const auto& [ino, entries] : known_) all.push_back(nodeOf(ino));
    co_await notifyOnPool([session = session_, all = std::move(all)] {
      for (uint64_t node : all) fuse_lowlevel_notify_inval_inode(session, node, -1, 0);
    });
  }
  forgettingAll_ = false;
}

// The kernel's timeouts stand still during a suspend, so they would outlast their leases.
Task<void> FuseEdge::watchSuspends() {
  while (!co_await gone_.waitFor(1s)) {
    const Duration before = std::exchange(suspended_, suspendedTime(reactor.clock()));
    if (suspended_ - before < 10ms) continue;
    env.log.info("the machine was suspended: dropping the kernel's cache of attributes");
    doubtAllAttrs();
  }
}

bool FuseEdge::forgetAttr(InodeId ino) {
  return !mounted_ || fuse_lowlevel_notify_inval_inode(session_, nodeOf(ino), -1, 0) != -ENOENT;
}

Task<void> FuseEdge::attrForgotten(InodeId ino) {
  constexpr Duration kPause = 100us;  // the process only has to wake up
  ++unforgotten_;
  while (!forgetAttr(ino) && known_.contains(ino) && !known(ino).replaced)
    co_await sleepFor(reactor, kPause);
  --unforgotten_;
}

void FuseEdge::startDrop(InodeId ino) {
  pageKeeper.forget(ino);
  if (mounted_) scope_.spawn(drops_.drop(ino));
}

Task<void> FuseEdge::dropPages(InodeId ino, std::shared_ptr<PageDrops::Walk> walk) {
  return notifyOnPool([session = session_, node = nodeOf(ino), walk = std::move(walk)] {
    for (const PageDrops::Span& span : walk->spans) {
      if (walk->superseded) return;
      fuse_lowlevel_notify_inval_inode(
          session, node, static_cast<off_t>(span.from),
          span.to == UINT64_MAX ? 0 : static_cast<off_t>(span.to - span.from));
    }
  });
}

Task<void> FuseEdge::forget(InodeId ino, KernelCache::Cached what) {
  // An invalidation makes the kernel ignore replies that are not yet consumed (edge.h).
  if (what == KernelCache::Cached::kUntold && !dropping(ino)) co_return;
  ++running_;
  co_await names_.runOut(ino);
  co_await attrForgotten(ino);
  const bool pages = what == KernelCache::Cached::kPages || what == KernelCache::Cached::kUntold;
  if (pages && mounted_) co_await drops_.drop(ino);
  --running_;
}

}  // namespace cairn::client
