// Attribute rules that several operations share.
#pragma once

#include <sys/stat.h>

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// Called when the data or owner changes: new contents or a new owner must not inherit a program's
// privileges. S_ISGID stays if S_IXGRP is not set: such a mode grants no privilege, but is the
// traditional mark for mandatory locking (chown(2)).
inline void clearSuid(Inode& inode) {
  if (inode.isDirectory()) return;
  inode.mode &= ~static_cast<uint32_t>(S_ISUID);
  if ((inode.mode & S_IXGRP) != 0) inode.mode &= ~static_cast<uint32_t>(S_ISGID);
}

// Called when `session` changes a file's data or size. Inode::writer names the one session that may
// have left bytes in the tail (past the end of the file). `session` becomes the writer only if one
// of these conditions holds:
//   - The tail is already clean for `session`: Inode::tailUncleanFor() is false.
//   - `cleaned` is set. Set it if the session has zeroed the tail, or if this change leaves no old
//     data there.
inline void noteWriter(Inode& file, SessionId session, bool cleaned) {
  if (cleaned || !file.tailUncleanFor(session)) file.writer = session;
}

// Invalidates the block count when the stored data may change. Until the blocks are recounted, a
// sparse file reports the count that it would have without holes. Reporting zero blocks would make
// tar(1) treat the whole file as a hole.
inline void uncount(Inode& file) {
  file.blocks.reset();
  if (file.chunkCount == 0) file.sparse = false;
}

}  // namespace cairn::mds::ops
