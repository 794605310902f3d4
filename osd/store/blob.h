// A *blob* holds 2 to 16 blocks in compressed form. It lies in consecutive places (physical
// blocks), and is never changed.
//
// A block in a blob has no place of its own. It has a *blob address*, which names the blob and the
// block's index in it. Consecutive blocks of a blob have consecutive addresses, and a blob address
// never equals the number of a real place. So the chunks' maps, log records and clones can treat a
// blob address like a place.
#pragma once

#include "osd/store/layout.h"

namespace cairn::osd {

inline constexpr uint32_t kBlobBlocks = 16;
inline constexpr PhysBlock kBlobAddressBit = uint64_t{1} << 62;

constexpr bool inBlob(PhysBlock phys) {
  return (phys & kBlobAddressBit) != 0;
}

// The bits of a blob address:
//   - 0-4: the block's index in the blob. The index needs only four bits. The unused fifth bit
//     ensures that the addresses of two blobs are never consecutive.
//   - 5-8: Blob::blocks minus 1.
//   - 9-12: Blob::places.
//   - 13-60: Blob::start.
struct Blob {
  PhysBlock start = 0;
  uint32_t places = 0;  // its size on disk
  uint32_t blocks = 0;  // its size after decompression

  static constexpr Blob of(PhysBlock address) {
    return {address >> 13 & (kMaxPhysBlocks - 1), static_cast<uint32_t>(address >> 9 & 15),
            static_cast<uint32_t>(address >> 5 & 15) + 1};
  }
  static constexpr uint32_t indexOf(PhysBlock address) { return address & 31; }
  // The address of the first block.
  [[nodiscard]] constexpr PhysBlock address() const {
    return kBlobAddressBit | start << 13 | places << 9 | (blocks - 1) << 5;
  }
  [[nodiscard]] constexpr PhysBlock end() const { return start + places; }
  bool operator==(const Blob&) const = default;
};

// The real places that hold the run's data. For blob addresses, these are all places of the blob.
constexpr PhysRun onDisk(PhysRun run) {
  if (!inBlob(run.start)) return run;
  const Blob blob = Blob::of(run.start);
  return {blob.start, blob.places};
}

// Validates a run from stored metadata. True if it can exist in a store with `dataBlocks` places.
constexpr bool isPossible(PhysRun run, uint64_t dataBlocks) {
  if (!inBlob(run.start)) return run.start < dataBlocks && run.count <= dataBlocks - run.start;
  const Blob blob = Blob::of(run.start);
  const uint32_t index = Blob::indexOf(run.start);
  return blob.address() + index == run.start && index + run.count <= blob.blocks &&
         blob.places > 0 && blob.places < blob.blocks && blob.end() <= dataBlocks;
}

}  // namespace cairn::osd
