// Inodes in snapshots have numbers of their own. The upper 16 bits of such a number are the *view*,
// which selects the snapshot (0: the live filesystem). The other bits are the live inode's number.
#pragma once

#include "common/base/ids.h"

namespace cairn {

inline constexpr uint32_t kViewShift = 48;
// Snapshots use view numbers from 1 upwards. All `.snap` directories use the view number kListView.
inline constexpr uint32_t kListView = 0x7fff;

inline uint32_t viewOf(InodeId ino) {
  return static_cast<uint32_t>(ino.value >> kViewShift);
}
// Also true for a `.snap` directory.
inline bool inSnapshot(InodeId ino) {
  return viewOf(ino) != 0;
}
inline InodeId inView(uint32_t view, InodeId live) {
  return InodeId(uint64_t{view} << kViewShift | live.value);
}
inline InodeId liveOf(InodeId ino) {
  return InodeId(ino.value & ((uint64_t{1} << kViewShift) - 1));
}

}  // namespace cairn
