// Inodes in snapshots have numbers of their own, so that queries can treat them like live inodes.
// The upper 16 bits select the view; the rest is the live inode's number. Pure functions.
//
// Visibility of records. Snapshots are numbered in creation order across the whole filesystem.
// Taking one changes no live record. Before the first change to a record that is visible in a
// snapshot, the record is saved as a version. The version gets the number of the newest snapshot
// that sees it (OpContext::snapshotOf). So snapshot s sees the first version numbered s or higher,
// or else the live record. If the record found was written after s was taken (`since`), it does not
// exist in s.
//
// An inode is seen by the snapshots taken of it and of the directories above it (State::newestOf).
// When the inode's record is written after a snapshot, its field `seen` is set to the newest
// snapshot that has seen the inode. That value stays valid wherever the inode moves.
#pragma once

#include "common/base/ids.h"

namespace cairn::mds {

inline constexpr uint32_t kViewShift = 48;
// Snapshots use view numbers from 1 upwards. All `.snap` directories use the view number kListView.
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

// If several files of DIR each have a snapshot called NAME, the files appear together in
// DIR/.snap/NAME. Like `.snap`, that directory can change, so it also lies in kListView. Its inode
// number combines kFilesBit with the oldest such snapshot's number.
inline constexpr uint64_t kFilesBit = uint64_t{1} << (kViewShift - 1);
inline InodeId filesDirectory(uint64_t number) {
  return inView(kListView, InodeId(kFilesBit | number));
}
inline bool isFilesDirectory(InodeId ino) {
  return viewOf(ino) == kListView && (ino.value & kFilesBit) != 0;
}

}  // namespace cairn::mds
