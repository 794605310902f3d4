// Attribute rules that several operations share.
#pragma once

#include <sys/stat.h>

#include "mds/state/state_machine.h"

namespace cairn::mds::ops {

// Called when the data or owner changes: new contents or a new owner must not inherit a program's
// privileges. S_ISGID without group execution meant mandatory locking and stays (chown(2)).
inline void clearSuid(Inode& inode) {
  if (inode.isDirectory()) return;
  inode.mode &= ~static_cast<uint32_t>(S_ISUID);
  if ((inode.mode & S_IXGRP) != 0) inode.mode &= ~static_cast<uint32_t>(S_ISGID);
}

// Called when `session` changes a file's data or size. Records it as the session that may leave
// bytes past the end (Inode::writer). If it has yet to clean the tail, the previous writer stays
// recorded. `cleaned`: the session has zeroed the tail, or this change implies that.
inline void noteWriter(Inode& file, SessionId session, bool cleaned) {
  if (cleaned || !file.tailUncleanFor(session)) file.writer = session;
}

// Invalidates the block count when the stored data may change. Until it is recounted, a sparse file
// reports blocks as if it had no holes: tar(1) treats a file with zero blocks as one hole.
inline void uncount(Inode& file) {
  file.blocks.reset();
  if (file.chunkCount == 0) file.sparse = false;
}

}  // namespace cairn::mds::ops
