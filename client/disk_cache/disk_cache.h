// Keeps pieces of files on a local disk, where they outlast an unmount (README.md).
//
// A key must always stand for the same bytes, so the cache needs no invalidation. The cache may
// lose any piece at any time. Every read is verified, and a disk error counts as a miss.
// One reactor thread.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <unordered_map>

#include "client/disk_cache/stats.h"
#include "client/disk_cache/summary.h"
#include "common/base/env.h"
#include "common/disk/disk.h"
#include "common/reactor/pulse.h"
#include "common/reactor/sync.h"

namespace cairn::client {

class DiskCache {
 public:
  using Key = disk_cache::Key;

  explicit DiskCache(Env& env);
  DiskCache(const DiskCache&) = delete;
  DiskCache& operator=(const DiskCache&) = delete;

  // Opens or creates the cache file in `directory`. For `keys` and the errors, see cache_file.h.
  // Requires: `sizeBytes` is at least one segment.
  Task<Result<void>> open(std::string directory, uint64_t sizeBytes,
                          const DiskKeys* keys = nullptr);
  // Waits for the disk, and closes the file. Requires: no read() is in progress.
  Task<void> close();
  // Fails while disk I/O is in progress, that is, while close() would have to wait. The errors are
  // those of Succession::settle().
  [[nodiscard]] Result<void> idle() const;
  // False until open() has completed.
  [[nodiscard]] bool isOpen() const { return file_ != nullptr && indexed_; }

  // Returns bytes [offset, offset + length) of the piece, or nullopt on a miss.
  Task<std::optional<Buffer>> read(Key key, uint64_t offset, uint64_t length);
  // Starts to store the piece, unless the disk is busy.
  // Requires: `piece` consists of whole, aligned blocks, and has at most kPieceSize bytes.
  void add(Key key, Buffer piece);
  // Waits until enough writes have completed for add() to accept 48 MiB without skipping a piece.
  Task<void> awaitRoom();

  [[nodiscard]] const DiskCacheStats& stats() const { return stats_; }

 private:
  struct Segment {
    std::vector<Key> keys;                     // of the entries in index_ that point here
    uint32_t end = disk_cache::kSummaryBytes;  // the offset for the next piece
    uint32_t writes = 0;                       // pieces that are being written
    uint64_t evictions = 0;
    TimePoint used{};  // the time of the last read or write
  };
  struct KeyHash {
    size_t operator()(const Key& key) const { return key.low; }
  };

  struct DiskRead;

  // Reads from the cache file, but fails if the disk takes too long.
  Task<Result<void>> readInTime(Buffer into, uint64_t position);
  Task<void> perform(std::shared_ptr<DiskRead> read, Buffer into, uint64_t position);
  Task<void> loadSummaries(uint32_t first, uint32_t step);
  Task<void> saveSummaries();
  Task<void> store(Key key, disk_cache::Entry entry, Buffer piece);
  // Returns a segment that has room for `bytes`, and evicts a segment if necessary.
  std::optional<uint32_t> segmentFor(uint64_t bytes);
  void insert(Key key, disk_cache::Entry entry);
  void erase(Key key);
  void noteError(const Error& error);

  Env& env_;
  std::string path_;
  std::unique_ptr<cairn::File> file_;
  std::unordered_map<Key, disk_cache::Entry, KeyHash> index_;
  bool indexed_ = false;  // all summaries have been read
  bool saving_ = false;   // summaries are being written
  std::vector<Segment> segments_;
  std::vector<uint32_t> unfilled_;  // segments that may have room; new pieces go to the last
  std::set<uint32_t> unsaved_;      // segments whose summary on disk is out of date
  uint64_t writingBytes_ = 0;
  Pulse written_{env_.reactor};
  // The reads that have timed out, but are still running on the disk. While there are any, add()
  // stores nothing and read() reports a miss.
  size_t overdueReads_ = 0;
  DiskCacheStats stats_;
  Event closing_;
  TaskScope transfers_, saver_;
};

}  // namespace cairn::client
