// S_ISGID on a file that its group may not execute. Since Linux 6.2 a local filesystem clears that
// bit when a process outside the group changes the data. For FUSE the kernel leaves it.
#pragma once

#include <sys/stat.h>

#include "client/fuse/asker.h"

namespace cairn::client {

[[nodiscard]] inline bool hasPlainSgid(uint32_t mode) {
  return (mode & (S_ISGID | S_IXGRP)) == S_ISGID;
}

// Call when `request` has changed the file's data, or is about to. Clears the bit if the requester
// may not keep it. Returns the attributes after that.
inline Task<Result<Attr>> clearForeignSgid(FuseEdge& edge, fuse_req_t request, Attr attr) {
  if (!S_ISREG(attr.mode) || !hasPlainSgid(attr.mode) || Asker(request).inGroup(attr.gid))
    co_return attr;
  AttrChange change;
  change.mode = attr.mode & 07777 & ~uint32_t{S_ISGID};
  change.caller = edge.callerOf(request);
  auto changed = co_await edge.fs.setattr(attr.ino, std::move(change));
  (void)edge.forgetAttr(attr.ino);
  co_return changed;
}

}  // namespace cairn::client
