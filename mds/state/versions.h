// How snapshots and the old versions of records are numbered. An inode in a snapshot has a number
// of its own, so that queries can treat it like a live inode. That number contains the snapshot's
// *view* (common/base/snapshot_inodes.h).
//
// Besides its view, each snapshot has a *snapshot number*. These numbers count the snapshots of the
// whole filesystem in creation order. Taking a snapshot changes no live record. A snapshot *sees* a
// record if the record is part of the snapshot. When such a record first changes after the
// snapshot, the MDS saves the old contents as a *version*. A version is labelled with one snapshot
// number. If snapshots 3 and 5 both see the old contents, the label is the higher number, 5
// (OpContext::snapshotOf).
//
// A record's field `since` holds the newest snapshot number at the time the record was written.
// To read a record in the snapshot with number s:
//  1. Take the version with the lowest label that is at least s. If there is no such version, take
//     the live record.
//  2. Check the `since` of the result. If `since` >= s, the result was written after the snapshot
//     was taken, so the record does not exist in the snapshot.
//
// A snapshot sees an inode if the snapshot was taken of that inode, or of a directory that was
// above the inode at that time. State::newestOf finds the newest such snapshot by walking from the
// inode up to the root. If the inode has moved from directory A to directory B, that walk does not
// find the snapshots of A. So a command that moves an inode does the walk before the move, while
// the walk still passes A. It stores the resulting snapshot number in the inode's field `seen`.
// State::newestOf reads that field too.
#pragma once

#include "common/base/snapshot_inodes.h"

namespace cairn::mds {

inline constexpr const char* kSnapshotsName = ".snap";

// A snapshot may be of a single file. If the files DIR/a and DIR/b each have such a snapshot called
// NAME, both appear in the one directory DIR/.snap/NAME. Like `.snap`, that directory belongs to no
// single snapshot, and changes as snapshots come and go. So it also has the view number kListView.
// Its inode number combines kFilesBit with the snapshot number of the oldest snapshot in the
// directory.
inline constexpr uint64_t kFilesBit = uint64_t{1} << (kViewShift - 1);
inline InodeId filesDirectory(uint64_t number) {
  return inView(kListView, InodeId(kFilesBit | number));
}
inline bool isFilesDirectory(InodeId ino) {
  return viewOf(ino) == kListView && (ino.value & kFilesBit) != 0;
}

}  // namespace cairn::mds
