#include "tools/nbd/vhost/virtqueue.h"

#include <atomic>
#include <bit>
#include <cstring>
#include <utility>

namespace cairn::nbd::vhost {

namespace {
// <linux/virtio_ring.h> is not valid C++.
struct Descriptor {
  uint64_t address;
  uint32_t length;
  uint16_t flags, next;
};
struct UsedEntry {
  uint32_t head, written;
};
static_assert(sizeof(Descriptor) == 16 && sizeof(UsedEntry) == 8);
constexpr uint16_t kHasNext = 1, kDeviceWrites = 2, kIndirect = 4;
constexpr uint16_t kNoInterrupt = 1;
// Both rings have 16 bits of flags, a 16-bit index, the entries, and a 16-bit event index.
constexpr size_t kIndexAt = 2, kEntriesAt = 4, kRingOverhead = 6;

constexpr size_t kLongestChain = 1024;

// The words of the record. kFinishing has the request's place in the used ring in its low half.
constexpr uint32_t kFree = 0, kTaken = 1, kFinishing = 1U << 16;

uint16_t loadShared(uint8_t* at) {
  return std::atomic_ref(*reinterpret_cast<uint16_t*>(at)).load(std::memory_order_acquire);
}

template <class T>
void storeShared(void* at, T value) {
  std::atomic_ref(*static_cast<T*>(at)).store(value, std::memory_order_release);
}

// The compiler must not read a field again after it was checked.
Descriptor copyDescriptor(uint8_t* table, size_t index) {
  Descriptor d;
  std::memcpy(&d, table + index * sizeof d, sizeof d);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  return d;
}
}  // namespace

struct Virtqueue::Rings {
  uint8_t *available, *used;
};

Result<Virtqueue::Rings> Virtqueue::rings() const {
  const Rings r{memory_->find(layout_.available, kRingOverhead + 2 * layout_.size, 2),
                memory_->find(layout_.used, kRingOverhead + sizeof(UsedEntry) * layout_.size, 4)};
  if (r.available == nullptr || r.used == nullptr)
    return fail(Errc::kInvalid, "a ring is misaligned, or not in memory with share=on");
  return r;
}

Result<Virtqueue> Virtqueue::start(GuestMemory& memory, QueueLayout layout,
                                   std::span<uint32_t> record) {
  if (!std::has_single_bit(layout.size) || layout.size > kMaxQueueSize ||
      layout.size > record.size())
    return fail(Errc::kInvalid, "a queue cannot have " + std::to_string(layout.size) + " entries");
  Virtqueue q(memory, layout, record.first(layout.size));
  const auto r = q.rings();
  TRY(r);
  q.nextUsed_ = q.interruptedAt_ = loadShared(r->used + kIndexAt);
  for (uint32_t head = 0; head < layout.size; ++head) {
    // A request that was finishing is finished if the used index has passed its place.
    const bool unfinished = record[head] == kTaken || record[head] == (kFinishing | q.nextUsed_);
    storeShared(&record[head], unfinished ? kTaken : kFree);
    if (unfinished) q.again_.push_back(static_cast<uint16_t>(head));
  }
  q.nextAvailable_ = static_cast<uint16_t>(q.nextUsed_ + q.again_.size());
  return q;
}

Result<Chain> Virtqueue::chainAt(uint16_t head) const {
  Chain chain;
  chain.head = head;
  size_t entries = layout_.size, index = head;
  uint8_t* table = memory_->find(layout_.descriptors, entries * sizeof(Descriptor), 1);
  bool indirect = false;
  for (size_t steps = 0; steps <= kLongestChain; ++steps) {
    if (table == nullptr || index >= entries)
      return fail(Errc::kInvalid, "a descriptor is outside its table, or outside shared memory");
    const Descriptor d = copyDescriptor(table, index);
    if ((d.flags & kIndirect) != 0) {
      if (std::exchange(indirect, true))
        return fail(Errc::kInvalid, "an indirect table refers to another one");
      table = memory_->find(d.address, d.length, 1);
      entries = d.length / sizeof(Descriptor);
      index = 0;
      continue;
    }
    ((d.flags & kDeviceWrites) != 0 ? chain.writable : chain.readable)
        .push_back({d.address, d.length});
    if ((d.flags & kHasNext) == 0) return chain;
    index = d.next;
  }
  return fail(Errc::kInvalid, "a request has more than 1024 descriptors, or they form a loop");
}

Result<std::optional<Chain>> Virtqueue::takeAgain() {
  if (again_.empty()) return std::nullopt;
  auto chain = chainAt(again_.back());
  TRY(chain);
  again_.pop_back();
  return std::move(*chain);
}

Result<std::optional<Chain>> Virtqueue::takeNew() {
  const auto r = rings();
  TRY(r);
  uint16_t offered = loadShared(r->available + kIndexAt);
  if (offered == nextAvailable_ && layout_.eventIndex) {
    const size_t eventAt = kEntriesAt + sizeof(UsedEntry) * layout_.size;
    storeShared(r->used + eventAt, nextAvailable_);
    memory_->changed(layout_.used + eventAt, sizeof nextAvailable_);
    // The guest may have added a request before it saw that, and then sends no signal.
    std::atomic_thread_fence(std::memory_order_seq_cst);
    offered = loadShared(r->available + kIndexAt);
  }
  if (offered == nextAvailable_) return std::nullopt;
  if (static_cast<uint16_t>(offered - nextAvailable_) > layout_.size)
    return fail(Errc::kInvalid, "the guest offers more requests than its queue holds");
  const uint16_t head = loadShared(r->available + kEntriesAt + 2 * (nextAvailable_ % layout_.size));
  auto chain = chainAt(head);
  TRY(chain);
  if (record_[head] != kFree) return fail(Errc::kInvalid, "the guest repeats a running request");
  storeShared(&record_[head], kTaken);
  ++nextAvailable_;
  return std::move(*chain);
}

Result<void> Virtqueue::finish(uint16_t head, uint32_t written) {
  const auto r = rings();
  TRY(r);
  const UsedEntry entry{head, written};
  const size_t entryAt = kEntriesAt + sizeof entry * (nextUsed_ % layout_.size);
  std::memcpy(r->used + entryAt, &entry, sizeof entry);
  memory_->changed(layout_.used + entryAt, sizeof entry);
  storeShared(&record_[head], kFinishing | nextUsed_);
  storeShared(r->used + kIndexAt, ++nextUsed_);
  memory_->changed(layout_.used + kIndexAt, sizeof nextUsed_);
  storeShared(&record_[head], kFree);
  return {};
}

bool Virtqueue::wantsInterrupt() {
  const uint16_t before = std::exchange(interruptedAt_, nextUsed_);
  const auto r = rings();
  if (!r || before == nextUsed_) return false;
  // The guest states its wish, and then reads the used index once more.
  std::atomic_thread_fence(std::memory_order_seq_cst);
  if (!layout_.eventIndex) return (loadShared(r->available) & kNoInterrupt) == 0;
  const uint16_t wanted = loadShared(r->available + kEntriesAt + 2 * layout_.size);
  return static_cast<uint16_t>(wanted - before) < static_cast<uint16_t>(nextUsed_ - before);
}

}  // namespace cairn::nbd::vhost
