#include "client/core/kernel_state.h"

#include "client/core/page_request.h"

namespace cairn::client {

namespace {
// The time within which a waiting process is assumed to consume its reply.
constexpr Duration kTakenUp = 1s;
}  // namespace

KernelState::KernelState(Core& core, InodeId ino)
    : core_(core), ino_(ino), admitted_(core.env.reactor) {}

bool KernelState::keepsAttrs() {
  if (writeWaits()) return false;
  const TimePoint now = core_.env.reactor.now();
  if (const uint64_t since = core_.leases.since(ino_); since != answeredUnder_) {
    answeredUnder_ = since;
    answeredAt_ = now;
  }
  if (now - answeredAt_ < kTakenUp) return false;
  attrsKept_ = true;
  return true;
}

void KernelState::attrsUntrue() {
  // If the kernel caches no attributes, avoid the cost of an invalidation (see keepsAttrs).
  if (!attrsKept_) return;
  attrsKept_ = false;
  if (core_.kernel.onWriteWait) core_.kernel.onWriteWait(ino_);
}

void KernelState::pagesUntrue(bool open) {
  // Drop pages only if necessary. The pending reply is the first with the new attributes, and an
  // invalidation would make the kernel ignore it (see edge.h).
  if (shown_ == 0) return;
  if (!open) {
    dropAtOpen();
    return;
  }
  shown_ = 0;
  if (core_.kernel.onDataChanged) core_.kernel.onDataChanged(ino_);
}

uint64_t KernelState::forgetPages() {
  shown_ = 0;
  attrsKept_ = false;
  return losses_;
}

// The drop skips the pages of lapsed writes. They stay until the write ends, and mappings can store
// into them until then.
void KernelState::pagesDropped(uint64_t losses) {
  if (std::ranges::any_of(pageRequests_,
                          [](const auto* r) { return r->pages().write && r->lapsed(); }))
    return;
  lossesDropped_ = std::max(lossesDropped_, losses);
}

// Keeps only the bytes in the file's old last page. The pages after it cannot be mapped yet.
void KernelState::guardAppend(uint64_t offset, Bytes data) {
  const Bytes first = data.first(std::min(data.size(), roundUp(offset, pageBytes()) - offset));
  if (first.empty()) return;
  guard_ =
      std::make_unique<Guard>(Guard{{offset, offset + data.size()}, {first.begin(), first.end()}});
}

std::optional<KernelFiles::Append> KernelState::guardedAppend() const {
  return guard_ ? std::optional(guard_->range) : std::nullopt;
}

void KernelState::mendWriteBack(uint64_t offset, MutBytes data) const {
  if (!guard_ || guard_->range.from < offset || guard_->range.from >= offset + data.size()) return;
  data = data.subspan(guard_->range.from - offset);
  data = data.first(std::min(data.size(), guard_->bytes.size()));
  const auto differs = std::ranges::mismatch(data, guard_->bytes).in1;
  if (std::all_of(differs, data.end(), [](uint8_t byte) { return byte == 0; }))
    std::copy_n(guard_->bytes.begin(), data.size(), data.begin());
}

Task<void> KernelState::beforeMappedFill() {
  if (std::exchange(unguardedAppend_, false)) grewUnseen();
  if (core_.kernel.onMappedFill) co_await core_.kernel.onMappedFill(ino_);
}

std::vector<KernelFiles::PageWait> KernelState::pageWaits() const {
  std::vector<KernelFiles::PageWait> out;
  for (const PageRequest* r : pageRequests_)
    if (r->inTheWay()) out.push_back(r->pages());
  return out;
}

bool KernelState::writeWaits() const {
  return std::ranges::any_of(pageRequests_, [](const auto* r) { return r->isWaitingWrite(); });
}

bool KernelState::writeInTheWay() const {
  return std::ranges::any_of(pageRequests_,
                             [](const auto* r) { return r->pages().write && r->inTheWay(); });
}

Task<void> KernelState::writesAdmitted() {
  while (writeWaits() && !core_.stop.isSet()) co_await admitted_.wait();
}

void KernelState::pageWaitBegan(bool ofWrite) {
  if (core_.kernel.onPageWait) core_.kernel.onPageWait(ino_);
  if (ofWrite) attrsUntrue();
}

}  // namespace cairn::client
