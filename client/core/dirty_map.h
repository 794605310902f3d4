// Written bytes of one file that are not on the OSDs yet.
//
// The file is divided into windows of 1 MiB. Inside a window, adjacent or overlapping bytes form
// one *extent*. Each extent has one buffer, and that buffer starts at a 4 KiB boundary of the file.
// When a sequential writer enters a window, the new extent gets a buffer for the whole window. That
// buffer never has to grow, so the writer's bytes are copied only once. They are sent as whole
// windows.
//
// An extent is first idle, then queued for flushing, then being flushed. While it is being flushed,
// it is immutable: an overwrite starts a new extent, which is flushed after the old one. The last
// state is kGone: the extent has left the map because it was flushed, dropped, or merged into
// another extent.
//
// Invariants
//   - Idle and queued extents do not overlap each other. Extents that are being flushed do not
//     overlap each other either.
//   - An extent lies inside one window, and therefore inside one chunk.
//   - overlay() shows the most recently written bytes.
// No method waits or does I/O. One reactor thread; `budget` outlives the map.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "client/core/dirty_budget.h"
#include "common/base/buffer.h"

namespace cairn::client {

struct DirtyExtent {
  enum class State : uint8_t { kIdle, kQueued, kFlushing, kGone };
  uint64_t from = 0, to = 0;  // the extent's byte range in the file
  uint64_t base = 0;          // the file offset of `buffer`, a multiple of 4 KiB
  Buffer buffer;              // may be larger than the data; see bytes()
  // Tells the age of the extent's oldest write. DirtyMap::cut() marks points in time, and numbers
  // them 1, 2, 3, ... For example, `cut` is 2 if the oldest write came between cuts 2 and 3.
  uint64_t cut = 0;
  State state = State::kIdle;
  // Queued extents that overlap this extent. They must wait until this extent is flushed.
  std::vector<std::shared_ptr<DirtyExtent>> behind;

  [[nodiscard]] Buffer bytes() const { return buffer.slice(from - base, to - from); }
};

class DirtyMap {
 public:
  using ExtentPtr = std::shared_ptr<DirtyExtent>;
  struct Piece {
    uint64_t offset = 0;  // in the file
    Buffer bytes;
  };

  DirtyMap(BufferPool& buffers, DirtyBudget& budget) : buffers_(buffers), budget_(budget) {}
  ~DirtyMap();
  DirtyMap(const DirtyMap&) = delete;
  DirtyMap& operator=(const DirtyMap&) = delete;

  // Copies `data`. Extents that fill their window are queued for flushing.
  void write(uint64_t offset, Bytes data);

  // Returns a new *cut*: a number that separates the writes made so far from all later writes. Cuts
  // grow with time; they are not file offsets.
  uint64_t cut() { return ++cut_; }
  // Queues the extents that overlap [from, to) and contain a write made before `cut`.
  void want(uint64_t from, uint64_t to, uint64_t cut);
  // Whether any extent, even one being flushed, overlaps [from, to) and contains a write made
  // before `cut`.
  [[nodiscard]] bool pending(uint64_t from, uint64_t to, uint64_t cut) const;

  // A *run* is a series of queued extents of one chunk that adjoin at window boundaries. next()
  // returns the next run to flush, and marks its extents as being flushed. A run of several extents
  // has at most `most` bytes; a single extent may be longer. The result is empty in two cases:
  //   - No run is ready.
  //   - The next run is shorter than `least` bytes, and a sequential writer is still extending it.
  // overlay() still returns the run's bytes until done() is called.
  using Run = std::vector<ExtentPtr>;
  Run next(uint64_t most, uint64_t least = 0);
  // Like next(most, most), but only for a chunk that has less than `perChunk` bytes in flight. If
  // the chunk of the next run has more, looks for a run in the chunks that follow it in the file.
  Run nextInQuietChunk(uint64_t most, uint64_t perChunk);
  // Call when the extent is stored or its flush has failed. Does nothing if drop() has removed the
  // extent meanwhile.
  void done(const ExtentPtr& extent);
  // Drops all extents, including those being flushed.
  void drop();

  // The dirty bytes of [from, to). Where pieces overlap, the later piece in the list wins. The
  // pieces share memory with the extents, so a later write to the same range may change their
  // bytes.
  [[nodiscard]] std::vector<Piece> overlay(uint64_t from, uint64_t to) const;
  [[nodiscard]] bool touches(uint64_t from, uint64_t to) const;
  [[nodiscard]] bool empty() const { return unflushed_.empty() && flushing_.empty(); }
  // The file offset after the highest dirty byte; 0 if the map is empty.
  [[nodiscard]] uint64_t end() const;
  // Memory of extents that are not yet queued for flushing.
  [[nodiscard]] uint64_t idleBytes() const { return idleBytes_; }

 private:
  using Map = std::map<uint64_t, ExtentPtr>;  // by `from`
  static Map::const_iterator firstTouching(const Map& map, uint64_t from);
  void writeWindow(uint64_t window, uint64_t from, Bytes data);
  std::vector<ExtentPtr> takeNeighbours(uint64_t window, uint64_t from, uint64_t to);
  ExtentPtr make(uint64_t window, uint64_t from, uint64_t to);
  void queue(const ExtentPtr& extent);
  ExtentPtr firstReady();
  Run takeRun(const ExtentPtr& first, uint64_t most, uint64_t least);
  [[nodiscard]] uint64_t flushingInChunkOf(uint64_t offset) const;
  [[nodiscard]] Map::const_iterator flushingOver(const ExtentPtr& extent) const;
  [[nodiscard]] Run runFrom(ExtentPtr first, uint64_t most) const;
  [[nodiscard]] bool grows(const Run& run, uint64_t most) const;
  void take(const ExtentPtr& extent);
  void count(const ExtentPtr& extent);
  void uncount(const ExtentPtr& extent);

  BufferPool& buffers_;
  DirtyBudget& budget_;
  Map unflushed_;  // idle and queued
  Map flushing_;
  std::deque<ExtentPtr> queue_;      // may still hold extents that have left the state kQueued
  std::map<uint64_t, size_t> cuts_;  // the number of extents with each DirtyExtent::cut
  uint64_t cut_ = 0;
  uint64_t idleBytes_ = 0;
  uint64_t lastEnd_ = 0;  // end offset of the last write; detects sequential writers
};

}  // namespace cairn::client
