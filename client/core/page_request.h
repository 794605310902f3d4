// Tracks a kernel read or write that keeps pages locked until the reply. When the mount drops the
// file's pages from the kernel's cache, it skips this request's pages in two cases:
//   - The request is waiting for a lease.
//   - The leases have lapsed since the request began, so a server may be slow to reply. (Leases
//     *lapse* when the MDS has not replied in time; see LeaseTable::lapses().)
// Skipped pages could end up with stale data. So after a lapse, a read is repeated before it fills
// its pages, and a write's pages are dropped when the write ends.
//
// A write's data is in the local page cache from the start. It must stay invisible while the write
// waits for its lease, because another mount may still serve the old data (see
// KernelFiles::writesAdmitted). The kernel may unlock some of a write's pages before it sends the
// request. A drop that began before the wait does not skip those pages, and a read may then refill
// them with old data. So the pages of a write that had to wait are dropped when the write ends.
#pragma once

#include "client/core/file.h"

namespace cairn::client {

class PageRequest {
 public:
  // Does nothing if the range is empty.
  PageRequest(KernelState& file, KernelFiles::PageWait pages)
      : file_(file), pages_(pages), lapses_(file.core_.leases.lapses()) {
    if (any()) at_ = file.pageRequests_.insert(file.pageRequests_.end(), this);
  }
  ~PageRequest() {
    if (!any()) return;
    file_.pageRequests_.erase(at_);
    Core& core = file_.core_;
    if (!pages_.write || core.stop.isSet()) return;
    if (lapsed())
      core.scope.spawn(core.dropPages(file_.ino_));
    else if ((waited_ || misplaced_) && core.kernel.onLateWrite)
      core.kernel.onLateWrite(file_.ino_, pages_);
  }
  PageRequest(const PageRequest&) = delete;
  PageRequest& operator=(const PageRequest&) = delete;

  [[nodiscard]] const KernelFiles::PageWait& pages() const { return pages_; }
  [[nodiscard]] bool inTheWay() const { return waits_ || lapsed(); }
  [[nodiscard]] bool isWaitingWrite() const { return waits_ && pages_.write; }
  // Whether the leases have lapsed since the start or the last beginAnew().
  [[nodiscard]] bool lapsed() const { return any() && lapses_ != file_.core_.leases.lapses(); }
  // Call if the data was written at a file offset other than the offset of its pages.
  void misplaced() { misplaced_ = true; }
  void beginAnew() { lapses_ = file_.core_.leases.lapses(); }

  // Marks the request as waiting for a lease. `request` may be null.
  class Waiting {
   public:
    explicit Waiting(PageRequest* request)
        : request_(request != nullptr && request->any() ? request : nullptr) {
      if (request_ == nullptr) return;
      request_->waits_ = request_->waited_ = true;
      request_->file_.pageWaitBegan(request_->pages_.write);
    }
    ~Waiting() {
      if (request_ == nullptr) return;
      request_->waits_ = false;
      request_->file_.admitted_.fire();
    }
    Waiting(const Waiting&) = delete;
    Waiting& operator=(const Waiting&) = delete;

   private:
    PageRequest* const request_;
  };

 private:
  [[nodiscard]] bool any() const { return pages_.from != pages_.to; }

  KernelState& file_;
  const KernelFiles::PageWait pages_;
  uint64_t lapses_;  // LeaseTable::lapses() at the start or the last beginAnew()
  bool waits_ = false, waited_ = false, misplaced_ = false;
  std::list<PageRequest*>::iterator at_;
};

}  // namespace cairn::client
