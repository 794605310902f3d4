// Drops a file's pages from the kernel's cache. The kernel drops the pages one by one, and waits
// for each page that is locked. This can deadlock: a request may keep pages locked while it waits
// for a lease, and the grant of that lease may in turn wait for this drop. So the drop must not
// wait for the pages of such a *waiting* request:
//   - The pages of a waiting read are skipped. They stay empty until the read has its lease.
//   - The pages of a waiting write are skipped too. But the kernel may also have locked pages
//     outside the range of the write request, and the drop cannot skip those pages. So if the drop
//     stalls while writes are waiting, drop() completes although some pages are still cached. When
//     all pages must go, LeaseTable (client/core) lets the waiting writes run first.
//
// A *walk* is one pass that drops the pages of a list of byte ranges (spans). Each walk occupies a
// thread of the thread pool. After a walk has begun, a request may lock a page and start waiting.
// The walk may then get stuck at that page, so a new walk starts and skips the page. The old walk
// is *superseded*: it ends after its current span. Each new walk occupies one more thread. But one
// new walk can be enough for many requests. It skips the pages of all requests that are waiting
// when it starts.
//
// One reactor thread; join `scope` before destroying this object.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

#include "client/core/kernel_cache.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

class PageDrops {
 public:
  struct Span {
    uint64_t from = 0, to = 0;  // `to` = UINT64_MAX: up to the end of the file
  };
  struct Walk {
    std::vector<Span> spans;
    std::atomic<bool> superseded = false;  // the walk may skip its remaining spans
    bool ended = false;
  };
  using Waits = std::function<std::vector<KernelFiles::PageWait>(InodeId)>;
  // Completes when the kernel has dropped the pages of all spans, or the walk is superseded.
  using Drop = std::function<Task<void>(InodeId, std::shared_ptr<Walk>)>;
  PageDrops(Reactor& reactor, TaskScope& scope, Waits waits, Drop drop)
      : reactor_(reactor),
        scope_(scope),
        waits_(std::move(waits)),
        drop_(std::move(drop)),
        changed_(reactor) {}

  // Drops the file's currently cached pages in `span`. Waiting requests can make some pages remain;
  // see the top of this file.
  Task<void> drop(InodeId ino, Span span = {0, UINT64_MAX});
  // Whether a drop of the file is in progress. Becomes true when drop() is called, even before the
  // returned task starts. Stays true until that task and all its walks have ended. A walk may
  // outlast the task.
  [[nodiscard]] bool underWay(InodeId ino) const { return underWay_.contains(ino); }
  [[nodiscard]] bool anyUnderWay() const { return !underWay_.empty(); }
  // Waits until no drop of the file is in progress.
  Task<void> ended(InodeId ino);
  // Call when a request with locked pages begins to wait (KernelFiles::onPageWait).
  void pageWait() { changed_.fire(); }

 private:
  Task<void> dropAround(InodeId ino, Span span);
  std::shared_ptr<Walk> start(InodeId ino, Span span, std::vector<KernelFiles::PageWait> waits);
  Task<void> run(InodeId ino, std::shared_ptr<Walk> walk);
  void begin(InodeId ino) { ++underWay_[ino]; }
  void end(InodeId ino);

  Reactor& reactor_;
  TaskScope& scope_;
  const Waits waits_;
  const Drop drop_;
  std::unordered_map<InodeId, size_t> underWay_;
  Pulse changed_;  // fires when a walk ends or a request begins to wait
};

}  // namespace cairn::client
