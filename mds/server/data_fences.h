// A client may write data to the OSDs, and its session may expire before the client commits the
// write at the MDS. This table tracks the files that may have changed in this way (Attr.dataFence
// in common/schema/LEASES.md). The table is in memory only. One reactor thread.
#pragma once

#include <unordered_map>

#include "common/base/ids.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::mds {

class DataFences {
 public:
  // If a session expired while it held the file's write lease, that session was fenced in the
  // returned epoch or earlier. Exception: the result is random while the MDS searches for the
  // newest cluster map (Server::dataFence).
  [[nodiscard]] MapEpoch of(InodeId ino) const {
    const auto it = files_.find(liveOf(ino));
    return it == files_.end() ? others_ : it->second.fence;
  }
  // The last session that expired while it held the file's write lease; 0 if unknown.
  [[nodiscard]] SessionId writerOf(InodeId ino) const {
    const auto it = files_.find(ino);
    return it == files_.end() ? SessionId{} : it->second.writer;
  }
  // In raise() and raiseAll(), `fence` is the epoch of the newest fence.
  void raise(InodeId ino, MapEpoch fence, SessionId writer) {
    files_[ino] = {fence, writer};
    if (files_.size() > kMaxFiles) raiseAll(fence);
  }
  void raiseAll(MapEpoch fence) {
    files_.clear();
    others_ = fence;
  }

 private:
  static constexpr size_t kMaxFiles = 1'000'000;
  struct Expiry {
    MapEpoch fence;
    SessionId writer;
  };
  std::unordered_map<InodeId, Expiry> files_;
  MapEpoch others_;
};

}  // namespace cairn::mds
