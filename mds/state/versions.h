// Snapshots as a change of names: how inodes of a snapshot are numbered, for queries to show them
// like others. The upper 16 bits of such a number say the view, the others are the live inode's.
// Pure functions.
//
// What a snapshot sees. Snapshots are numbered in the order in which they were taken, in the whole
// filesystem. Live records stay as they are; the first change of one after a snapshot that sees it
// writes the old one as a version, under the number of the newest snapshot that does
// (OpContext::snapshotOf). So snapshot s sees of a record the first version with a number of at
// least s, or the live record, and nothing if that was written when s was there already (`since`).
//
// Which snapshots see an inode follows from where it lies: those of it and of the directories above
// it (State::newestOf). Once its record has been written after a snapshot, it remembers the newest
// one that had seen it (`seen`), wherever it goes from there.
#pragma once

#include "common/base/ids.h"

namespace cairn::mds {

inline constexpr uint32_t kViewShift = 48;
// Views from 1 are snapshots; this one are the directories `.snap`, one in each directory.
inline constexpr uint32_t kListView = 0x7fff;
inline constexpr const char* kSnapshotsName = ".snap";

inline uint32_t viewOf(InodeId ino) {
  return static_cast<uint32_t>(ino.value >> kViewShift);
}
inline InodeId inView(uint32_t view, InodeId live) {
  return InodeId(uint64_t{view} << kViewShift | live.value);
}
inline InodeId liveOf(InodeId ino) {
  return InodeId(ino.value & ((uint64_t{1} << kViewShift) - 1));
}

// Snapshots of single files of DIR that have the same name appear together in DIR/.snap/NAME. That
// directory changes, as `.snap` does, so it lies in kListView too: under this bit and the number of
// the oldest of these snapshots.
inline constexpr uint64_t kFilesBit = uint64_t{1} << (kViewShift - 1);
inline InodeId filesDirectory(uint64_t number) {
  return inView(kListView, InodeId(kFilesBit | number));
}
inline bool isFilesDirectory(InodeId ino) {
  return viewOf(ino) == kListView && (ino.value & kFilesBit) != 0;
}

}  // namespace cairn::mds
