// Tracks what the kernel may have cached of one regular file: pages, attributes and size. Calls the
// hooks of KernelFiles when that cache becomes stale. Part of a File. One reactor thread; `core`
// outlives this object.
#pragma once

#include <algorithm>
#include <list>
#include <utility>

#include "client/core/kernel_cache.h"
#include "common/base/buffer.h"
#include "common/reactor/pulse.h"
#include "common/schema/handover.capnp.h"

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
  // reply is sent. If the mount invalidates the attributes in between, the kernel ignores the reply
  // and keeps its old file size.
  //
  // The recall of a lease causes such an invalidation only if the kernel may have attributes or
  // pages cached (told()). So under each new lease, keepsAttrs() returns false for 1 s (kTakenUp).
  // A recall in that time finds no cached attributes to invalidate, and the process has time to
  // apply the reply. This delay begins when the mount first sends attributes to
  // the kernel under the lease. Another client can change the size only after this lease has ended,
  // and the next lease has the same delay.
  // keepsAttrs() also returns false while a write waits for its lease.
  bool keepsAttrs();
  void attrsKept() { attrsKept_ = true; }
  // Call when the kernel's cached attributes have become stale.
  void attrsUntrue();

  // ---- Size: see KernelFiles::SizeDoubt ----
  // Call when the file is opened for writing on this mount. From then on the kernel's size can be
  // in doubt, because the kernel ignores the size in a reply if a local write ran at the same time.
  // The size can be in doubt even after the file is closed, because such a reply may still be
  // pending.
  void openedToWrite() { missesSizes_ = true; }
  // Call when another client has extended the file. From then on the size can be in doubt even
  // without local writers. The reason: if two requests for the attributes run at the same time, the
  // kernel applies only the first reply, and ignores the size in the second.
  void grewElsewhere() { missesSizes_ = true; }
  // Call when the file has grown and the kernel may not know the new size. The call is unnecessary
  // if a local write(2) made the file grow and the kernel has computed the new size itself.
  void grewUnseen() { ++foreignGrowth_; }
  [[nodiscard]] KernelFiles::SizeDoubt sizeDoubt(uint64_t size) const {
    return {missesSizes_ && sizeRaised_ != foreignGrowth_ ? foreignGrowth_ : 0, size};
  }
  void sizeRaised(const KernelFiles::SizeDoubt& doubt) { sizeRaised_ = doubt.growth; }
  // See KernelFiles::takeNewRights.
  void rightsChanged() { unraisedReplies_ = kUnraisedReplies; }
  bool takeNewRights() { return unraisedReplies_ != 0 && unraisedReplies_-- != 0; }

  // ---- Pages ----
  // Call when a read or write may have added `bytes` bytes to the page cache.
  void show(uint64_t bytes) {
    shown_ += bytes;
    openerDrops_ = false;
  }
  // Call when a read that fills pages reaches the end of the file (KernelFiles::takeCachedEnd).
  void showEnd(uint64_t size) { cachedEnd_ = std::min(size, cachedEnd_.value_or(size)); }
  [[nodiscard]] bool endCached() const { return cachedEnd_.has_value(); }
  std::optional<uint64_t> takeCachedEnd() { return std::exchange(cachedEnd_, std::nullopt); }
  // An upper bound on the bytes in the page cache, for a file of this size.
  [[nodiscard]] uint64_t shownBytes(uint64_t size) const { return std::min(shown_, size); }
  // Call when the kernel's cached pages have become stale. They are dropped at once if the file is
  // `open`, else at its next open.
  void pagesUntrue(bool open);
  void dropAtOpen() { stale_ = true; }
  // Whether an open must drop the kernel's pages, because they became stale while the file was
  // closed on this mount. The kernel drops the pages only when the opening process runs again, some
  // time after the reply. So the result stays true for further opens, until a read or a write (see
  // show()) proves that the pages were dropped.
  bool takeStale() { return openerDrops_ |= std::exchange(stale_, false); }
  // Call forgetPages() before asking the kernel to drop the file's pages. Pass its result to
  // pagesDropped() when the kernel has dropped them.
  uint64_t forgetPages();
  void pagesDropped(uint64_t losses);
  // Call when the write lease is lost. Changes in mapped pages that the kernel has not yet written
  // back are then lost too.
  void losePages() { ++losses_; }
  [[nodiscard]] uint64_t losses() const { return losses_; }
  // Call when the kernel writes back mapped pages. Returns true if the pages may hold changes from
  // before the loss of a write lease. The write-back must then be rejected. `before` is the value
  // of losses() when the write-back began.
  [[nodiscard]] bool mayBeLost(uint64_t before) const {
    return losses_ != before || losses_ != lossesDropped_;
  }

  // ---- Appends into a mapped page: see KernelFiles::guardedAppend ----
  void guardAppend(uint64_t offset, Bytes data);
  [[nodiscard]] std::optional<KernelFiles::Append> guardedAppend() const;
  // `data` holds the bytes that the kernel writes back. Restores the guarded bytes in `data` if the
  // kernel has zeroed all of them, or a suffix of them.
  void mendWriteBack(uint64_t offset, MutBytes data) const;
  void endGuard() { guard_.reset(); }
  // An append needs no guard if its page is not cached. But a read may fill that page before the
  // kernel has raised its cached file size. So the next beforeMappedFill() raises that size first.
  void appendedUnguarded() { unguardedAppend_ = true; }
  // Call when the file's last handle is closed. No append can be in progress then.
  void appendsReturned() { unguardedAppend_ = false; }
  // Call under the write lease, before a read fills pages of a mapped file.
  Task<void> beforeMappedFill();

  // ---- Requests that keep pages locked: see KernelFiles and page_request.h ----
  [[nodiscard]] std::vector<KernelFiles::PageWait> pageWaits() const;
  [[nodiscard]] bool writeWaits() const;
  [[nodiscard]] bool writeInTheWay() const;  // pageWaits() includes a write
  Task<void> writesAdmitted();

  // For a reload; see succession.h.
  void save(schema::Handover::File::Builder out) const;
  void restore(schema::Handover::File::Reader in);

 private:
  friend class PageRequest;
  void pageWaitBegan(bool ofWrite);

  Core& core_;
  const InodeId ino_;

  bool attrsKept_ = true;       // the kernel may have attributes cached
  uint64_t answeredUnder_ = 0;  // the lease (LeaseTable::since) of the latest reply with attributes
  TimePoint answeredAt_{};      // time of the first reply with attributes under that lease

  // How often takeNewRights() returns true after rightsChanged(). Once is not enough: the kernel
  // may also ignore a reply because another request for the attributes ran at the same time.
  static constexpr uint8_t kUnraisedReplies = 16;
  uint8_t unraisedReplies_ = 0;
  bool missesSizes_ = false;
  uint64_t foreignGrowth_ = 0;  // counts grewUnseen()
  uint64_t sizeRaised_ = 0;     // foreignGrowth_ when the kernel's size was last raised

  uint64_t shown_ = 0;  // bytes read or written since the last page drop began
  bool stale_ = false, openerDrops_ = false;  // see takeStale()
  uint64_t losses_ = 0;                       // counts losePages()
  uint64_t lossesDropped_ = 0;  // losses_ at the start of the last drop that removed all pages
  std::optional<uint64_t> cachedEnd_;
  struct Guard {
    KernelFiles::Append range;
    std::vector<uint8_t> bytes;  // the appended bytes that lie in the first page of `range`
  };
  std::unique_ptr<Guard> guard_;
  bool unguardedAppend_ = false;  // since the last beforeMappedFill()

  std::list<PageRequest*> pageRequests_;
  Pulse admitted_;  // fires when a PageRequest stops waiting for its lease
};

}  // namespace cairn::client
