// An *extent group* holds the places (physical blocks) and checksums of 64 consecutive blocks of a
// chunk (256 KiB, aligned). A chunk's *map* consists of all the chunk's extent groups. The map is
// stored in LevelDB, and cached, one extent group at a time.
// A block is in one of three states: a *hole* has no place; a *reserved* block has a place but
// reads as zeros; a *written* block has a place and data.
#pragma once

#include <array>
#include <optional>
#include <vector>

#include "common/base/ids.h"
#include "osd/store/layout.h"

namespace cairn::osd {

class ExtentGroup {
 public:
  // Blocks that are contiguous on disk or in one blob; `first` counts from the group's start.
  struct Run {
    PhysBlock phys = 0;
    uint8_t first = 0;
    uint8_t count = 0;
    bool written = false;
    bool shared = false;  // true if other blocks may reference these places; implies `written`
    bool operator==(const Run&) const = default;
  };

  // The runs in block order, merged as far as possible.
  [[nodiscard]] const std::vector<Run>& runs() const { return runs_; }
  // Requires: the block is written.
  [[nodiscard]] uint32_t crc(uint32_t block) const { return crcs_[block]; }
  [[nodiscard]] bool empty() const { return runs_.empty(); }
  [[nodiscard]] uint32_t blocks() const;  // the number of written or reserved blocks

  // Maps the blocks [first, first+count) to consecutive places, starting at `phys`. If `crcs` is
  // null, the blocks become reserved. Otherwise they become written, with the checksums `crcs`. If
  // a block had another place before, that place is appended to `freed`. Returns the number of
  // blocks that did not have their place already.
  uint32_t assign(uint32_t first, uint32_t count, PhysBlock phys, const uint32_t* crcs,
                  std::vector<PhysRun>& freed);
  void clear(uint32_t first, uint32_t count, std::vector<PhysRun>& freed);
  // Like assign(), for places that other blocks already reference. Each place that gains a
  // reference is appended to `named`.
  void share(uint32_t first, uint32_t count, PhysBlock phys, const uint32_t* crcs,
             std::vector<PhysRun>& freed, std::vector<PhysRun>& named);
  // Flags the blocks [first, first+count) as shared. The blocks must be written and must have
  // consecutive places, starting at `phys`. Otherwise returns false and changes nothing.
  bool markShared(uint32_t first, uint32_t count, PhysBlock phys);

  // Approximate memory use.
  [[nodiscard]] size_t memoryBytes() const;

  // The LevelDB value. It ends in a CRC over key and value, to detect a value under a wrong key.
  [[nodiscard]] std::string encode(std::string_view key) const;
  // nullopt if the value is damaged, or is impossible in a store with `dataBlocks` blocks.
  static std::optional<ExtentGroup> decode(std::string_view key, std::string_view value,
                                           uint64_t dataBlocks);

 private:
  struct Place {
    PhysBlock phys = kMaxPhysBlocks;  // kMaxPhysBlocks: a hole
    bool written = false;
    bool shared = false;
  };
  using Places = std::array<Place, kGroupBlocks>;
  [[nodiscard]] Places expand() const;
  void compress(const Places& places);

  std::vector<Run> runs_;
  std::array<uint32_t, kGroupBlocks> crcs_{};
};

// Appends a run to `runs`. Merges it with the last run if the two are adjacent.
void appendRun(std::vector<PhysRun>& runs, PhysBlock start, uint64_t count);

}  // namespace cairn::osd
