// An in-memory chunk store that follows the contract of osd/store.h. Tests can inject errors and
// delays. The store's contents are in a FakeDisk, which survives a simulated restart of the OSD.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <set>

#include "common/reactor/sync.h"
#include "osd/store.h"

namespace cairn::osd::test {

struct FakeDisk {
  struct Block {
    std::array<uint8_t, kBlockSize> bytes;
    uint32_t crc;
    std::shared_ptr<uint64_t> place = {};  // a fake disk address, shared with the block's clones
  };
  struct Chunk {
    GroupId group;
    ChunkVersion version;
    std::map<uint32_t, Block> blocks;  // by number
    std::set<uint32_t> reserved;
  };
  Uuid uuid, cluster;
  OsdId id;
  struct Removal {
    GroupId group;
    ChunkVersion version;
  };
  std::map<ChunkId, Chunk> chunks;
  std::map<ChunkId, Removal> removals;
  std::map<GroupId, GroupState> groups;
  std::map<std::string, std::string> notes;
  uint64_t nextPlace = 0;
  uint64_t capacityBlocks = UINT64_MAX;
  uint64_t reserveBlocks = 0;  // beyond capacityBlocks, for Charge::kReplacement
  bool nearlyFull = false;
  uint64_t otherBytes = 0;                       // extra used bytes in space(); the total is 1 GiB
  std::map<std::string, std::string> keptNotes;  // the notes that are sure to survive a crash
  // Faults
  std::optional<Error> failMutations;  // mutations return this error and change nothing
  std::optional<Error> failReads, failExtents;
  Duration delay = 50us;  // of each operation
  Duration noteDelay{};   // of keepNote()
  // Counters
  uint64_t mutations = 0, reads = 0, blocksRead = 0, clones = 0, notesKept = 0;
  uint64_t dataReads = 0;  // reads of more than holes, which need the disk
  // Counts violations of osd/store.h: conflicting operations that ran at once on the same bytes.
  uint64_t violations = 0;

  [[nodiscard]] uint64_t blocks() const;
  // Returns the bytes in a range of a chunk. Holes read as zeros.
  [[nodiscard]] std::vector<uint8_t> content(ChunkId chunk, uint32_t offset, uint32_t length) const;
};

class FakeStore final : public Store {
 public:
  FakeStore(Env& env, std::shared_ptr<FakeDisk> disk)
      : env_(env), disk_(std::move(disk)), never_(env.reactor) {}

  Task<void> close() override { co_return; }
  [[nodiscard]] Result<void> alive() const override { return {}; }
  [[nodiscard]] Uuid uuid() const override { return disk_->uuid; }
  [[nodiscard]] Uuid cluster() const override { return disk_->cluster; }
  [[nodiscard]] OsdId osdId() const override { return disk_->id; }
  Task<Result<void>> recordOsdId(OsdId id) override;
  Task<Result<void>> write(ChunkId chunk, uint32_t offset, Buffer data, std::vector<uint32_t> crcs,
                           Stamp stamp, Charge charge, Packing packing = {}) override;
  Task<Result<void>> fill(ChunkId chunk, uint32_t offset, Buffer data, std::vector<uint32_t> crcs,
                          Stamp stamp, Packing packing = {}) override;
  PoolBytes stored() const override { return {}; }
  CompressedSizes compressed() const override { return {}; }
  Task<Result<void>> unfill(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) override;
  Task<Result<void>> noteCommitted(GroupId group, ChunkVersion committed) override;
  Task<Result<void>> zero(ChunkId chunk, uint32_t offset, uint32_t length, Stamp stamp) override;
  Task<Result<void>> allocate(ChunkId chunk, uint32_t offset, uint32_t length,
                              Stamp stamp) override;
  Task<Result<void>> remove(std::vector<ChunkId> chunks, Stamp stamp) override;
  Task<Result<void>> clone(ChunkId source, uint32_t sourceOffset, ChunkId target,
                           uint32_t targetOffset, uint32_t length, Stamp stamp) override;
  Task<Result<ReadData>> read(ChunkId chunk, uint32_t offset, uint32_t length, Via via) override;
  Result<std::optional<uint32_t>> checksum(ChunkId chunk, uint32_t block) override;
  Result<std::vector<std::pair<uint32_t, uint32_t>>> extents(ChunkId chunk, uint32_t offset,
                                                             size_t limit) override;
  Result<bool> isHole(ChunkId chunk, uint32_t offset, uint32_t length) override;
  Result<std::vector<std::pair<uint32_t, uint32_t>>> withoutPlace(ChunkId chunk, uint32_t offset,
                                                                  uint32_t length) override;
  Result<std::optional<ChunkInfo>> stat(ChunkId chunk) override;
  Result<uint32_t> ownBlocks(ChunkId chunk) override;
  Result<std::vector<PlacedRun>> places(ChunkId chunk, uint32_t first, uint32_t count) override;
  Result<std::vector<ListedChunk>> list(ChunkId after, size_t limit) override;
  Result<GroupState> groupState(GroupId group) override;
  Result<std::vector<Changed>> changes(GroupId group, Changed after, size_t limit) override;
  Result<std::optional<Changed>> lastChange(ChunkId chunk) override {
    if (auto c = disk_->chunks.find(chunk); c != disk_->chunks.end())
      return Changed{c->second.version, chunk, false};
    if (auto r = disk_->removals.find(chunk); r != disk_->removals.end())
      return Changed{r->second.version, chunk, true};
    return std::nullopt;
  }
  Result<std::vector<GroupId>> groups() override;
  Result<void> trimRemovals(GroupId group, ChunkVersion upTo) override;
  Task<Result<void>> dropGroup(GroupId group) override;
  [[nodiscard]] Space space() const override;
  [[nodiscard]] DiskDamage damage() const override { return {}; }
  [[nodiscard]] uint64_t logged() const override { return disk_->mutations; }
  Result<void> putNote(std::string_view name, std::string value) override {
    disk_->notes[std::string(name)] = std::move(value);
    return {};
  }
  Task<Result<void>> keepNote(std::string name, std::string value) override;
  Result<std::string> note(std::string_view name) override {
    return disk_->notes[std::string(name)];
  }

 private:
  struct Busy;  // an operation in progress on a range of a chunk
  Task<void> pause();
  // Errors: kInvalid if the chunk, or the record of its removal, belongs to another group.
  Result<void> checkGroup(ChunkId chunk, GroupId group) const;
  void note(GroupId group, const Stamp& stamp);
  // Returns the chunk for a mutation: creates it if it is missing, and updates its version.
  FakeDisk::Chunk& change(ChunkId chunk, const Stamp& stamp);

  Env& env_;
  std::shared_ptr<FakeDisk> disk_;
  Event never_;
  std::list<Busy*> busy_;
};

}  // namespace cairn::osd::test
