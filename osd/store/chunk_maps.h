// An LRU cache of chunk maps. In the store, a chunk's *map* says where on the disk each of the
// chunk's blocks lies. (This differs from the chunk map of a file, which the MDS keeps.) The cache
// loads maps from the store's metadata, and writes changes back later. It loads one *extent group*
// at a time: the part of a map that describes 64 blocks. Each change is also recorded in the
// History of the chunk's placement group.
// One reactor thread; nothing here suspends.
//
// Errors: kIo from the database; kCorrupt if a database entry does not match its checksum. The
// message of kCorrupt names the chunk.
#pragma once

#include <bitset>
#include <list>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "osd/store/extent_group.h"
#include "osd/store/history.h"
#include "osd/store/metadata.h"
#include "osd/store/record.h"

namespace cairn::osd {

// One chunk's header, and the extent groups of the chunk that have been loaded so far.
class ChunkMap {
 public:
  explicit ChunkMap(ChunkId id) : id_(id) {}
  [[nodiscard]] ChunkId id() const { return id_; }
  [[nodiscard]] bool exists() const { return state_ == State::kExists; }
  // All zero if the store does not know the chunk. A removed chunk keeps its placement group and
  // version here, until the store forgets the removal (ChunkMaps::trimRemovals()).
  [[nodiscard]] const ChunkHeader& header() const { return header_; }
  [[nodiscard]] std::optional<Changed> lastChange() const {
    if (state_ == State::kUnknown) return std::nullopt;
    return Changed{header_.version, id_, state_ == State::kRemoved};
  }
  // True if the chunk belongs to this placement group, or if the store does not know the chunk.
  [[nodiscard]] bool mayBeOf(GroupId group) const {
    return state_ == State::kUnknown || header_.group == group;
  }
  // Returns the extent group, or null if all its blocks are holes. Requires: loaded(index).
  [[nodiscard]] const ExtentGroup* group(uint32_t index) const;
  [[nodiscard]] bool loaded(uint32_t index) const { return loaded_[index]; }
  // The number of loaded extent groups that are not empty.
  [[nodiscard]] size_t groupCount() const { return groups_.size(); }

  // The mapping of one block. place() requires that the block's extent group is loaded.
  struct Place {
    PhysBlock phys = 0;
    uint32_t crc = 0;
    bool mapped = false;   // true if the block has a place (a physical block)
    bool written = false;  // true if the block has a place and data
  };
  // Calls visit(run, block, extentGroup) for each run that overlaps [first, first+count). A *run*
  // is a series of blocks that are contiguous on disk. Each run is clipped to the given range.
  // `block` is the first block of the clipped run, counted from the start of the chunk.
  template <class F>
  void forRuns(uint32_t first, uint32_t count, F&& visit) const {
    const uint32_t end = first + count;
    if (count == 0) return;
    for (uint32_t g = first / kGroupBlocks; g * kGroupBlocks < end; ++g) {
      const ExtentGroup* grp = group(g);
      if (!grp) continue;
      for (ExtentGroup::Run run : grp->runs()) {
        uint32_t from = std::max(first, g * kGroupBlocks + run.first);
        uint32_t to = std::min(end, g * kGroupBlocks + run.first + run.count);
        if (from >= to) continue;
        uint32_t skip = from - (g * kGroupBlocks + run.first);
        visit(ExtentGroup::Run{run.phys + skip, static_cast<uint8_t>(run.first + skip),
                               static_cast<uint8_t>(to - from), run.written, run.shared},
              from, *grp);
      }
    }
  }
  [[nodiscard]] Place place(uint32_t block) const;

 private:
  friend class ChunkMaps;
  enum class State : uint8_t { kUnknown, kExists, kRemoved };
  struct Slot {
    uint32_t index;
    std::unique_ptr<ExtentGroup> group;
    uint32_t bytes = 0;  // the group's memory, as of the last recount()
  };
  ExtentGroup& make(uint32_t index);
  void drop(uint32_t index);
  // Call when an extent group has been loaded or changed. Requires: group(index) is not null.
  void recount(uint32_t index);
  [[nodiscard]] size_t memoryBytes() const;

  ChunkId id_;
  State state_ = State::kUnknown;
  ChunkHeader header_;
  std::vector<Slot> groups_;  // the loaded, non-empty extent groups, sorted by index
  size_t groupBytes_ = 0;     // the sum of Slot::bytes
  std::bitset<kChunkGroups> loaded_;
};

using ChunkRef = std::shared_ptr<ChunkMap>;

class ChunkMaps {
 public:
  ChunkMaps(Metadata& metadata, History& history, uint64_t dataBlocks, uint64_t cacheBytes)
      : metadata_(metadata), history_(history), dataBlocks_(dataBlocks), cacheBytes_(cacheBytes) {}

  // Returns the chunk's map, with the extent groups of blocks [first, first+count) loaded. The
  // chunk need not exist. The map stays cached while the caller holds the ChunkRef. So a later
  // apply() for these blocks finds the map in the cache, and no error from loading the map can
  // occur.
  Result<ChunkRef> open(ChunkId chunk, uint32_t first, uint32_t count);
  Result<ChunkRef> openHeader(ChunkId chunk) { return open(chunk, 0, 0); }
  Result<ChunkRef> openAll(ChunkId chunk) { return open(chunk, 0, kChunkBlocks); }

  // The physical blocks that lost or gained a reference in a change. A physical block has several
  // references if clones share it; see Store::clone().
  struct Renamed {
    std::vector<PhysRun> lost;    // lost one reference
    std::vector<PhysRun> gained;  // gained one more reference
    uint64_t fresh = 0;           // how many got their first reference, not counting blobs
  };
  // Applies `record` to the cache and to the write buffer of Metadata. Appends the physical blocks
  // that lost or gained a reference to `renamed`. Idempotent.
  // Errors: those at the top of this file, and kCorrupt if the source chunk of a clone does not
  // match the record.
  Result<void> apply(const Record& record, Renamed& renamed);
  // Forgets the placement group's removed chunks that have a version of at most `upTo`, oldest
  // first. A call may stop early. Afterwards, GroupState::trimmed is the version that the call has
  // reached.
  Result<void> trimRemovals(GroupId group, ChunkVersion upTo);
  // Writes all buffered changes to the database; see Metadata::flush.
  Result<void> flush(Lsn applied);

  [[nodiscard]] uint64_t chunks() const { return chunks_; }
  void setChunks(uint64_t chunks) { chunks_ = chunks; }
  [[nodiscard]] uint64_t cachedBytes() const { return cachedBytes_; }

 private:
  struct Entry {
    ChunkRef chunk;
    size_t bytes = 0;
  };
  Result<void> loadGroups(ChunkMap& chunk, uint32_t from, uint32_t to);
  Result<void> adopt(ChunkMap& chunk, uint32_t index, std::string_view key, std::string_view value);
  Result<void> applyPieces(const Record& record, Renamed& renamed);
  Result<void> applyRemove(ChunkId id, const Stamp& stamp, std::vector<PhysRun>& lost);
  Result<void> applyDrop(ChunkId id, std::vector<PhysRun>& lost);
  Result<void> applyForget(GroupId group);
  Result<void> forgetRemovals(GroupId group, std::span<const Changed> removals);
  Result<void> applyClone(const Record& record, Renamed& renamed);
  void clearBlocks(ChunkMap& chunk, uint32_t first, uint32_t end, std::vector<PhysRun>& lost);
  void clearAll(ChunkMap& chunk, std::vector<PhysRun>& lost);
  void storeGroup(ChunkMap& chunk, uint32_t index);
  void recordChange(ChunkMap& chunk, const Stamp& stamp, ChunkMap::State to);
  void forget(ChunkMap& chunk);
  void account(std::list<Entry>::iterator entry);
  void evict();

  Metadata& metadata_;
  History& history_;
  const uint64_t dataBlocks_;
  const uint64_t cacheBytes_;
  std::list<Entry> lru_;  // most recently used first
  std::unordered_map<ChunkId, std::list<Entry>::iterator> index_;
  uint64_t cachedBytes_ = 0;
  uint64_t chunks_ = 0;
};

}  // namespace cairn::osd
