// Tracks what the kernel may have cached of one regular file: pages, attributes and size. Calls the
// hooks of KernelFiles when that cache becomes stale. Part of a File. One reactor thread; `core`
// outlives this object.
#pragma once

#include <algorithm>
#include <list>
#include <utility>

#include "client/core/kernel_cache.h"
#include "common/reactor/pulse.h"

namespace cairn::client {

struct Core;
class PageRequest;

class KernelState {
 public:
  KernelState(Core& core, InodeId ino);
  KernelState(const KernelState&) = delete;
  KernelState& operator=(const KernelState&) = delete;

  // Whether the kernel may have attributes or pages of the file cached.
  [[nodiscard]] bool told() const { return shown_ != 0 || attrsKept_; }

  // ---- Attributes ----
  // Whether the kernel may cache the attributes of this open file.
  //
  // The kernel applies a reply only when the requesting process runs again, some time after the
  // reply is sent. If an invalidation comes in between, the kernel ignores the reply and uses the
  // old size. So caching is not allowed until 1 s (kTakenUp) after the first reply under the
  // current lease. During that second no attributes are cached, so a recall need not invalidate
  // them. Each change of the file by another client ends the lease, and so restarts this delay.
  bool keepsAttrs();
  void attrsKept() { attrsKept_ = true; }
  // Call when the kernel's cached attributes have become stale.
  void attrsUntrue();

  // ---- Size: see KernelFiles::SizeDoubt ----
  // The size can be in doubt only if the file was opened for writing here. Otherwise no write can
  // race with a reply. openedToWrite() stays in effect after the close: a write may have been
  // running when the kernel asked for the attributes.
  void openedToWrite() { writable_ = true; }
  // Call when the file has grown, unless the kernel knows the new size from its own write.
  void grewUnseen() { ++foreignGrowth_; }
  [[nodiscard]] KernelFiles::SizeDoubt sizeDoubt(uint64_t size) const {
    return {writable_ && sizeRaised_ != foreignGrowth_ ? foreignGrowth_ : 0, size};
  }
  void sizeRaised(const KernelFiles::SizeDoubt& doubt) { sizeRaised_ = doubt.growth; }

  // ---- Pages ----
  // A read or write may have added this many bytes to the page cache.
  void show(uint64_t bytes) { shown_ += bytes; }
  // An upper bound on the bytes in the page cache, for a file of this size.
  [[nodiscard]] uint64_t shownBytes(uint64_t size) const { return std::min(shown_, size); }
  // Call when the kernel's cached pages have become stale. They are dropped at once if the file is
  // `open`, else at its next open.
  void pagesUntrue(bool open);
  void dropAtOpen() { stale_ = true; }
  // Whether an open must drop the kernel's pages, because they became stale while the file was
  // closed here. Clears the flag.
  bool takeStale() { return std::exchange(stale_, false); }
  // Call forgetPages() before asking the kernel to drop the file's pages. Pass its result to
  // pagesDropped() when the kernel has dropped them.
  uint64_t forgetPages();
  void pagesDropped(uint64_t losses);
  // Call when the write lease is lost. Changes made through memory mappings are then lost too,
  // unless they were already written back.
  void losePages() { ++losses_; }
  [[nodiscard]] uint64_t losses() const { return losses_; }
  // Whether a write-back that began when losses() was `before` may contain such lost changes.
  [[nodiscard]] bool mayBeLost(uint64_t before) const {
    return losses_ != before || losses_ != lossesDropped_;
  }

  // ---- Requests that keep pages locked: see KernelFiles and page_request.h ----
  [[nodiscard]] std::vector<KernelFiles::PageWait> pageWaits() const;
  [[nodiscard]] bool writeWaits() const;
  Task<void> writesAdmitted();

 private:
  friend class PageRequest;
  void pageWaitBegan(bool ofWrite);

  Core& core_;
  const InodeId ino_;

  bool attrsKept_ = true;       // the kernel may have attributes cached
  uint64_t answeredUnder_ = 0;  // LeaseTable::since() of the latest reply with attributes
  TimePoint answeredAt_{};      // time of the first such reply under that lease

  bool writable_ = false;
  uint64_t foreignGrowth_ = 0;  // counts grewUnseen()
  uint64_t sizeRaised_ = 0;     // the foreignGrowth_ that the kernel's size is known to cover

  uint64_t shown_ = 0;          // bytes read or written since the last page drop began
  bool stale_ = false;          // see takeStale()
  uint64_t losses_ = 0;         // counts losePages()
  uint64_t lossesDropped_ = 0;  // the losses whose pages have been dropped

  std::list<PageRequest*> pageRequests_;
  Pulse admitted_;  // a page request has stopped waiting
};

}  // namespace cairn::client
