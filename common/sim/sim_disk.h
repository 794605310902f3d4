// Simulated disks. SimDiskStore holds the files of a host. SimDisk gives one process access to
// these files, with the contract of common/disk/disk.h.
//
// Every block keeps its durable version and the versions written after it. A write completes after
// the disk's latency, and its data is then readable. Operations in flight complete in any order.
//   - On power loss, each unsynced block ends up as its durable version, as any later version, or
//     as a mix of 512-byte sectors from two versions. A write in flight first stores a random
//     subset of its blocks, which are then treated like other unsynced blocks.
//   - If a process dies but its host keeps power, each of the process's writes in flight is stored
//     whole, in part or not at all.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "common/base/units.h"
#include "common/disk/disk.h"
#include "common/reactor/clock.h"
#include "common/sim/faults.h"

namespace cairn::sim {

class SimNode;
class SimWorld;

using BlockBytes = std::array<uint8_t, kBlockSize>;
// A null pointer stands for a block of zeros.
using BlockRef = std::shared_ptr<const BlockBytes>;

// One file's blocks and their history.
class StoredFile {
 public:
  StoredFile(std::string path, uint64_t sizeBytes) : path_(std::move(path)), size_(sizeBytes) {}

  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] uint64_t size() const { return size_; }
  // Appends zeros, durably.
  void extendTo(uint64_t sizeBytes) { size_ = std::max(size_, sizeBytes); }
  // Offsets and lengths are multiples of kBlockSize and inside the file.
  void read(uint64_t offset, MutBytes into) const;
  void write(uint64_t offset, Bytes bytes, bool durable);
  // Returns a number that stands for the writes made so far. Passing the number to syncTo() makes
  // those writes durable.
  [[nodiscard]] uint64_t version() const { return version_; }
  void syncTo(uint64_t version);
  void losePower(Random& random, uint64_t tornPer1024);
  // Whether the block at that offset was ever written.
  [[nodiscard]] bool written(uint64_t offset) const {
    return blocks_.contains(offset / kBlockSize);
  }
  // Flips the bit in every version of the block.
  void flipBit(uint64_t byteOffset, unsigned bit);
  [[nodiscard]] size_t unsyncedBlocks() const { return dirty_.size(); }

  const void* lockOwner = nullptr;  // the open File that holds the exclusive lock
  SimNode* lockNode = nullptr;

 private:
  struct Version {
    uint64_t number;
    BlockRef bytes;
  };
  struct Block {
    BlockRef durable;
    std::vector<Version> unsynced;  // oldest first
  };
  static const BlockRef& now(const Block& b) {
    return b.unsynced.empty() ? b.durable : b.unsynced.back().bytes;
  }
  const std::string path_;
  uint64_t size_;
  std::unordered_map<uint64_t, Block> blocks_;  // blocks ever written; never iterated
  std::set<uint64_t> dirty_;                    // blocks with unsynced versions
  uint64_t version_ = 0;
};

// A write between submission and completion.
struct WriteInFlight {
  SimNode* node;
  std::shared_ptr<StoredFile> file;
  uint64_t offset;
  const std::vector<Buffer>* parts;
};

class SimDiskStore {
 public:
  explicit SimDiskStore(SimWorld& world) : world_(world) {}

  DiskOptions options;
  DiskFaults faults;

  // ---- For the harness ----
  [[nodiscard]] std::vector<std::string> list() const;
  // Null if there is no such file. `file->read()` returns its current contents.
  [[nodiscard]] std::shared_ptr<StoredFile> find(const std::string& path) const;

  // ---- For the simulation ----
  Result<std::shared_ptr<StoredFile>> create(const std::string& path, uint64_t sizeBytes);
  Result<void> remove(const std::string& path);
  // True if `directory` contains a file or a directory, at any depth.
  [[nodiscard]] bool anyBelow(const std::string& directory) const;
  std::set<std::string> directories;
  // Queues a transfer of `bytes` bytes behind the earlier transfers. Returns the time until this
  // transfer ends, plus the latency `base`, plus random jitter.
  Duration transit(Duration base, size_t bytes);
  std::list<WriteInFlight> inFlight;
  // Called when the process `node` dies. Releases its locks. Stores each of its writes in flight
  // whole, in part or not at all.
  void abandon(SimNode& node);
  void losePower();

 private:
  SimWorld& world_;
  std::map<std::string, std::shared_ptr<StoredFile>> files_;
  TimePoint busyUntil_;
};

class SimDisk final : public Disk {
 public:
  explicit SimDisk(SimNode& node) : node_(node) {}
  // A new file is durable at once. This matches the real Disk, which syncs a new file and its
  // directory.
  Task<Result<std::unique_ptr<File>>> open(std::string path, OpenOptions options) override;
  Task<Result<bool>> makeDirectory(std::string path) override;
  Task<Result<void>> remove(std::string path) override;
  // The free space of the file system that holds the host's databases (SimVolume). The preallocated
  // files of this Disk are kept separately (SimDiskStore) and do not count against that space.
  Task<Result<uint64_t>> freeBytes(std::string path) override;

 private:
  SimNode& node_;
};

}  // namespace cairn::sim
