// Inode numbers within snapshots, which let queries treat these inodes like live ones. The upper 16
// bits select the view; the rest is the live inode's number. Pure functions.
//
// Visibility of records. Snapshots are numbered in creation order across the whole filesystem.
// Taking one changes no live record. The first change of a record that a snapshot sees saves the
// old record as a version, under the number of the newest such snapshot (OpContext::snapshotOf). So
// snapshot s sees the first version numbered s or higher, or else the live record. If that was
// written after s was taken (`since`), the record does not exist in s.
//
// An inode is seen by its own snapshots and by those of the directories above it (State::newestOf).
// When its record is written after a snapshot, it stores the newest snapshot that has seen it
// (`seen`), which stays valid wherever the inode moves.
#pragma once

#include "common/base/ids.h"

namespace cairn::mds {

inline constexpr uint32_t kViewShift = 48;
// Snapshots use views from 1. This view holds the `.snap` directory of every directory.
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
