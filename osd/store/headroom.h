// The space that a store keeps for its metadata on the host's file system.
#pragma once

#include <algorithm>

#include "osd/store/superblock.h"

namespace cairn::osd {

// The size of the *ballast*, a preallocated file that the store never reads. If the host's file
// system is full and the store has stopped, an operator can delete the ballast to make room for the
// metadata. Metadata is about 1/1000 of the data, and twice that while LevelDB compacts.
inline uint64_t ballastBytes(const Superblock& layout) {
  constexpr uint64_t kShare = 256;
  return roundUp(std::clamp<uint64_t>(layout.sizeBytes / kShare, 4 * kMiB, kGiB), kBlockSize);
}

// The space that must stay free when the store creates an optional file or extends a file. This
// space includes the ballast's size. Otherwise, after an operator has deleted the ballast, the next
// start would use up the freed space again.
inline uint64_t bytesToSpare(const Superblock& layout) {
  // Room for LevelDB's log and a compaction, and for an MDS that shares the file system.
  constexpr uint64_t kMetadataRoom = 512 * kMiB;
  return ballastBytes(layout) + kMetadataRoom;
}

}  // namespace cairn::osd
