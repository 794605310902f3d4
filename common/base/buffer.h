// Aligned, reference-counted byte buffers for bulk data. Data moves between sockets and disks
// without a copy.
//
// A *block* here is one allocation of memory. BufferPool keeps freed blocks for reuse, because the
// page faults of fresh memory cost more than a copy of the data would. The blocks are kept in
// power-of-two size classes from 4 KiB to 4 MiB. The pool may own an *arena*: one contiguous region
// that can be registered with io_uring. New blocks come from the arena until the arena is full, and
// then from the heap.
//
// Thread: a pool and its buffers may be used on any thread. Only one thread at a time may use a
// given Buffer object. Ownership: a Buffer may outlive its pool; the pool's memory lives until the
// pool and all its Buffers are gone.
#pragma once

#include <sys/uio.h>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <span>
#include <utility>

namespace cairn {

using Bytes = std::span<const uint8_t>;
using MutBytes = std::span<uint8_t>;

class BufferPool;

namespace detail {
// The state shared by all slices of one block.
struct BufferBlock {
  std::atomic<uint32_t> references{0};
  uint8_t sizeClass = 0;  // log2 of the block's size; 0: larger than any class
  uint32_t slab = 0;      // which 4 MiB slab of the arena holds the block, counted from 1; 0: heap
  uint8_t* memory = nullptr;
  class BufferStore* store = nullptr;
};
void freeBlock(BufferBlock* block);
}  // namespace detail

// A slice of a reference-counted block. Copies share the bytes. An empty Buffer has no block.
class Buffer {
 public:
  Buffer() = default;
  Buffer(const Buffer& o) : block_(o.block_), data_(o.data_), size_(o.size_) {
    if (block_) block_->references.fetch_add(1, std::memory_order_relaxed);
  }
  Buffer(Buffer&& o) noexcept
      : block_(std::exchange(o.block_, nullptr)),
        data_(std::exchange(o.data_, nullptr)),
        size_(std::exchange(o.size_, 0)) {}
  Buffer& operator=(Buffer o) noexcept {
    std::swap(block_, o.block_);
    std::swap(data_, o.data_);
    std::swap(size_, o.size_);
    return *this;
  }
  ~Buffer() {
    // As in shared_ptr, acq_rel ensures that this Buffer's accesses to the block happen before the
    // last Buffer frees the block.
    if (block_ && block_->references.fetch_sub(1, std::memory_order_acq_rel) == 1)
      detail::freeBlock(block_);
  }

  [[nodiscard]] uint8_t* data() const { return data_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] MutBytes bytes() const { return {data_, size_}; }
  // A slice that keeps the whole block alive. Requires: `offset + length <= size()`.
  [[nodiscard]] Buffer slice(size_t offset, size_t length) const;
  [[nodiscard]] iovec iov() const { return {data_, size_}; }

 private:
  friend class BufferPool;
  detail::BufferBlock* block_ = nullptr;
  uint8_t* data_ = nullptr;
  size_t size_ = 0;
};

class BufferPool {
 public:
  // `limitBytes` bounds only the freed memory that is kept for reuse. The pool does not bound the
  // memory in use; callers must bound it by limiting their queues. `arenaBytes` is the size of the
  // arena, and is rounded up to a multiple of 4 MiB. The arena does not count towards `limitBytes`.
  // It uses no physical memory until it is touched or registered.
  explicit BufferPool(size_t limitBytes = 256u << 20, size_t arenaBytes = 0);
  ~BufferPool();
  BufferPool(const BufferPool&) = delete;
  BufferPool& operator=(const BufferPool&) = delete;

  // Returns `size` uninitialized bytes, aligned to 4 KiB. The caller may use the memory up to the
  // next multiple of 4 KiB. For example, after get(5000) it may use 8192 bytes.
  [[nodiscard]] Buffer get(size_t size);
  // As get(), but the bytes are zero.
  [[nodiscard]] Buffer zeroed(size_t size);
  [[nodiscard]] Buffer copyOf(Bytes bytes);

  // For UringReactor::registerArena; empty without an arena.
  [[nodiscard]] MutBytes arena() const;

 private:
  detail::BufferStore* store_;
};

}  // namespace cairn
