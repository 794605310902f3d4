// An LRU cache of clean data that was just read or read ahead, shared by all files of a mount. It
// holds pieces of 1 MiB (shorter at the end of a file).
//
// In this file, a *fill* is a read in flight that fetches one piece from the OSDs. Other readers of
// the piece wait for the fill instead of reading again.
//
// An operation that has changed bytes on the OSDs must call invalidate() before readers learn of
// the change. invalidate() drops the cached pieces of the range. A fill of the range that has
// already begun may still return the old bytes. So its result is not cached, and later readers do
// not wait for that fill.
// After a successful write, the caller calls update() instead of invalidate(). Otherwise a small
// database would fetch whole pieces again after each transaction.
// No method suspends. One reactor thread.
#pragma once

#include <list>
#include <map>
#include <memory>

#include "common/base/buffer.h"
#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class BlockCache {
 public:
  struct Fill {
    explicit Fill(Reactor& r) : done(r) {}
    InodeId ino;
    uint64_t index = 0;  // the piece's number in the file
    bool current = true;
    Event done;
    Result<Buffer> result;  // valid once `done` is set
  };

  BlockCache(Reactor& reactor, BufferPool& buffers, uint64_t limitBytes)
      : reactor_(reactor), buffers_(buffers), limit_(limitBytes) {}
  BlockCache(const BlockCache&) = delete;
  BlockCache& operator=(const BlockCache&) = delete;

  // Returns the bytes [from, to) of the piece, if it is cached. A shorter piece is dropped,
  // because the file has grown since it was read.
  std::optional<Buffer> find(InodeId ino, uint64_t index, uint64_t from, uint64_t to);
  [[nodiscard]] bool holds(InodeId ino, uint64_t index) const;
  // The piece's fill in flight, or nullptr.
  [[nodiscard]] std::shared_ptr<Fill> filling(InodeId ino, uint64_t index) const;
  // Begins a fill. The caller must call finish().
  std::shared_ptr<Fill> begin(InodeId ino, uint64_t index);
  void finish(const std::shared_ptr<Fill>& fill, Result<Buffer> result);

  // Call when bytes [from, to) of the file have changed.
  void invalidate(InodeId ino, uint64_t from, uint64_t to);
  // Like invalidate(), but a small write inside a piece, or at its end, changes the cached copy.
  void update(InodeId ino, uint64_t offset, Bytes data);
  void drop(InodeId ino) { invalidate(ino, 0, UINT64_MAX); }

  [[nodiscard]] uint64_t usedBytes() const { return used_; }
  [[nodiscard]] uint64_t limitBytes() const { return limit_; }
  [[nodiscard]] size_t fillsInFlight() const { return fills_.size(); }
  // The number of fills in [from, to) of the file. Both offsets are multiples of the piece size.
  [[nodiscard]] size_t fillsIn(InodeId ino, uint64_t from, uint64_t to) const;

 private:
  using Key = std::pair<InodeId, uint64_t>;
  struct Block {
    Buffer bytes;
    std::list<Key>::iterator age;
    uint64_t length = 0;   // the number of valid bytes; the rest of `bytes` is room for appends
    bool changes = false;  // true if update() writes into `bytes`; find() then returns copies
  };
  using Blocks = std::map<Key, Block>;
  Blocks::iterator erase(Blocks::iterator it);
  void trim();

  Reactor& reactor_;
  BufferPool& buffers_;
  const uint64_t limit_;
  uint64_t used_ = 0;
  Blocks blocks_;
  std::list<Key> ages_;  // the most recently used piece first
  std::map<Key, std::shared_ptr<Fill>> fills_;
};

}  // namespace cairn::client
