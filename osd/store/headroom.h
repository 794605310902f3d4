// The space that a store keeps for its metadata on the host's file system.
#pragma once

#include <algorithm>

#include "osd/store/superblock.h"

namespace cairn::osd {

// Metadata is about 1/1000 of the data, twice that while LevelDB compacts. An operator can delete
// the ballast when the host's file system is full and the store has stopped.
inline uint64_t ballastBytes(const Superblock& layout) {
  constexpr uint64_t kShare = 256;
  return roundUp(std::clamp<uint64_t>(layout.sizeBytes / kShare, 4 * kMiB, kGiB), kBlockSize);
}

// The space that must stay free when the store creates an optional file or extends a file. It
// includes the ballast's size, so that a start does not take back the space of a removed ballast.
inline uint64_t bytesToSpare(const Superblock& layout) {
  // Room for LevelDB's log and a compaction, and for an MDS that shares the file system.
  constexpr uint64_t kMetadataRoom = 512 * kMiB;
  return ballastBytes(layout) + kMetadataRoom;
}

}  // namespace cairn::osd
