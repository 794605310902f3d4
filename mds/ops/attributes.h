// Attribute rules that several operations share.
#pragma once

#include <sys/stat.h>

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// Called when a file's data or owner changes: new contents or a new owner must not inherit a
// program's privileges. S_ISGID is cleared only if S_IXGRP is set. Without S_IXGRP, S_ISGID grants
// no privilege; it is the traditional mark for mandatory locking (chown(2)).
inline void clearSuid(Inode& inode) {
  if (inode.isDirectory()) return;
  inode.mode &= ~static_cast<uint32_t>(S_ISUID);
  if ((inode.mode & S_IXGRP) != 0) inode.mode &= ~static_cast<uint32_t>(S_ISGID);
}

// Called when `session` changes a file's data or size. Inode::writer names the one session that may
// have left bytes in the tail (past the end of the file). `session` becomes the writer only if one
// of these conditions holds:
//   - The tail is already clean for `session`: Inode::tailUncleanFor() is false.
//   - `cleaned` is true. Pass true if the session has zeroed the tail, or if this change leaves no
//     old data in the tail.
inline void noteWriter(Inode& file, SessionId session, bool cleaned) {
  if (cleaned || !file.tailUncleanFor(session)) file.writer = session;
}

// Invalidates the file's block count. Call this when the stored data may change. Until the blocks
// are counted again, a sparse file reports the count that it would have without holes. It does not
// report zero, because tar(1) would then treat the whole file as a hole.
inline void uncount(Inode& file) {
  file.blocks.reset();
  if (file.chunkCount == 0) file.sparse = false;
}

}  // namespace cairn::mds::ops
