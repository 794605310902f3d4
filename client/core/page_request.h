// Tracks a read or write for which the kernel keeps pages locked until the reply. A *drop* removes
// a file's pages from the kernel's cache, and normally waits for locked pages. In two cases the
// reply to the request may take long, so a drop skips the request's pages instead:
//   - The request is waiting for a lease.
//   - The mount's leases have *lapsed* since the request began: the MDS has not renewed them in
//     time (LeaseTable::lapses()).
// Skipped pages could end up with stale data. So after a lapse, a read fetches its data again
// before it replies. For the same reason, when a write ends after a lapse, it starts a new drop of
// the file's pages.
//
// The kernel copies a write's data into its page cache before it sends the request. Local readers
// must not see that data while the write waits for its lease, because another mount may still serve
// the old data (see KernelFiles::writesAdmitted).
//
// If a write had to wait for its lease, the write's pages are dropped when the write ends, because
// they may hold old data by then. The old data gets there in three steps:
//   1. The kernel unlocks some of the write's pages before it sends the write request.
//   2. A drop begins before the write starts to wait for its lease. So the drop does not skip the
//      write's pages, and removes those that are unlocked.
//   3. A read fills the removed pages again, with the data from before the write.
//
// The kernel can drop the unlocked pages of any write, and then read them again. So if a write to a
// read's pages ends while the read is running, the read fetches its data again. That happens only
// once, because no further write can begin while the read has the pages locked. If the read ends
// first, the edge drops its pages (client/fuse/refills.h).
#pragma once

#include "client/core/file.h"

namespace cairn::client {

class PageRequest {
 public:
  // If the range `pages` is empty, the object tracks nothing.
  PageRequest(KernelState& file, KernelFiles::PageWait pages)
      : file_(file), pages_(pages), lapses_(file.core_.leases.lapses()) {
    if (any()) at_ = file.pageRequests_.insert(file.pageRequests_.end(), this);
  }
  ~PageRequest() {
    if (!any()) return;
    file_.pageRequests_.erase(at_);
    Core& core = file_.core_;
    if (!pages_.write || core.stop.isSet()) return;
    for (PageRequest* other : file_.pageRequests_)
      other->overwritten_ |= other->pages_.from < pages_.to && pages_.from < other->pages_.to;
    if (waited_ || lapsed()) core.leases.writeCleared(file_.ino_);
    if (lapsed()) {
      file_.show(pages_.to - pages_.from);  // the drops so far have skipped them
      core.scope.spawn(core.dropPages(file_.ino_));
    } else if ((waited_ || misplaced_) && core.kernel.onLateWrite) {
      core.kernel.onLateWrite(file_.ino_, pages_);
    }
  }
  PageRequest(const PageRequest&) = delete;
  PageRequest& operator=(const PageRequest&) = delete;

  [[nodiscard]] const KernelFiles::PageWait& pages() const { return pages_; }
  // True if a drop of the file's pages must skip this request's pages.
  [[nodiscard]] bool inTheWay() const { return waits_ || lapsed(); }
  [[nodiscard]] bool isWaitingWrite() const { return waits_ && pages_.write; }
  // Whether the leases have lapsed since the request began, or since the last beginAnew().
  [[nodiscard]] bool lapsed() const { return any() && lapses_ != file_.core_.leases.lapses(); }
  // Whether a write to these pages has ended since the request began, or since beginAnew().
  [[nodiscard]] bool overwritten() const { return overwritten_; }
  // Call if the kernel has cached a write's data at the wrong offset. Example: an append goes to
  // the true end of the file, but the kernel has put the data at the outdated file size that it had
  // cached.
  void misplaced() { misplaced_ = true; }
  void beginAnew() {
    lapses_ = file_.core_.leases.lapses();
    overwritten_ = false;
  }

  // While a Waiting object exists, the request counts as waiting for a lease. `request` may be
  // null.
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
  bool waits_ = false, waited_ = false, misplaced_ = false, overwritten_ = false;
  std::list<PageRequest*>::iterator at_;
};

}  // namespace cairn::client
