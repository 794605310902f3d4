// Wraps the File of a slow disk, and keeps recently read data in memory and on an SSD.
// See README.md. One reactor thread.
//
// Only reads through reader() use the cache. Such a read returns the data of the last completed
// write. It must not overlap a write in flight. The cache may return damaged data, so the caller
// must verify it. After an error or damage, use read(), which bypasses the cache.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "osd/cache/ssd_lines.h"

namespace cairn::osd {

class ReadCache final : public File {
 public:
  ReadCache(Env& env, std::unique_ptr<File> disk, uint64_t memoryBytes);
  void addSsd(std::unique_ptr<File> file) { ssd_.emplace(env_, std::move(file)); }
  SsdLines* ssd() { return ssd_ ? &*ssd_ : nullptr; }
  // Call this after the last read.
  Task<void> close();

  // A read-only File. It must not outlive this object.
  std::unique_ptr<File> reader();
  // Makes the next read of these blocks go to the disk.
  void invalidate(uint64_t offset, uint64_t bytes);

  Task<Result<void>> read(Buffer into, uint64_t offset) override {
    return disk_->read(std::move(into), offset);
  }
  Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) override;
  Task<Result<void>> sync() override { return disk_->sync(); }
  // The cache may keep discarded blocks, because their contents are undefined.
  Task<Result<void>> discard(uint64_t offset, uint64_t bytes) override {
    return disk_->discard(offset, bytes);
  }
  [[nodiscard]] uint64_t size() const override { return disk_->size(); }

 private:
  class Reader;
  struct Load;
  struct Loading {
    std::shared_ptr<Load> load;
    LineBlocks valid = kWholeLine;  // the blocks that were not written since the load began
  };

  Task<Result<void>> readCached(Buffer into, uint64_t offset);
  // Null unless a load in flight will deliver these blocks.
  [[nodiscard]] std::shared_ptr<Load> loadOf(Line line, LineBlocks blocks) const;
  std::shared_ptr<Load> planLoad(Line first, Line last);
  Task<Result<void>> runLoad(std::shared_ptr<Load> load);
  static Task<Result<void>> copyFrom(std::shared_ptr<Load> load, Buffer into, uint64_t offset);
  void keep(Line line, LineBlocks valid, Bytes data);

  Env& env_;
  const std::unique_ptr<File> disk_;
  LineTable memory_;
  std::vector<std::vector<uint8_t>> memorySlots_;
  std::optional<SsdLines> ssd_;
  std::map<Line, Loading> loading_;
  // The lines whose load failed. They are not loaded again, because a disk may need seconds to
  // report a bad sector. Such a sector may stay bad: it can lie in a free block of the line, and a
  // repair rewrites only blocks that are in use.
  std::set<Line> unreadable_;
  uint64_t &fromMemory_, &fromSsd_, &fromDisk_;  // bytes
};

}  // namespace cairn::osd
