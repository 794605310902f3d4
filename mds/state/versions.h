// Inodes in snapshots have numbers of their own, so that queries can treat them like live inodes.
// The upper 16 bits of such a number are the *view*, which selects the snapshot (0: the live
// filesystem). The other bits are the live inode's number. Pure functions.
//
// Snapshots are numbered in creation order across the whole filesystem; that number is not the
// view. Taking a snapshot changes no live record. A snapshot *sees* the records that are part of
// it. The first change to such a record saves the old contents as a *version*. The version gets the
// number of the newest snapshot that sees those contents (OpContext::snapshotOf).
//
// To read a record in snapshot s:
//  1. Take the version with the lowest number that is at least s, or else the live record.
//  2. If its field `since` is at least s, it was written after s was taken: s has no such record.
//
// An inode is seen by the snapshots taken of it and of the directories above it (State::newestOf).
// Each write of the inode's record stores the number of the newest such snapshot in the field
// `seen`. So that snapshot is still found after the inode has moved to another directory.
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

// A snapshot may be of a single file. If the files DIR/a and DIR/b each have such a snapshot called
// NAME, both appear in the one directory DIR/.snap/NAME. Like `.snap`, that directory changes as
// snapshots come and go, so it also has the view number kListView. Its inode number combines
// kFilesBit with the number of the oldest of these snapshots.
inline constexpr uint64_t kFilesBit = uint64_t{1} << (kViewShift - 1);
inline InodeId filesDirectory(uint64_t number) {
  return inView(kListView, InodeId(kFilesBit | number));
}
inline bool isFilesDirectory(InodeId ino) {
  return viewOf(ino) == kListView && (ino.value & kFilesBit) != 0;
}

}  // namespace cairn::mds
