// An inode as a reply of the MDS describes it.
#pragma once

#include <optional>

#include "client/core/chunk_io.h"
#include "client/core/filesystem.h"
#include "client/core/lease_table.h"

namespace cairn::client {

// The attributes of stat(2), plus those that the data path needs.
struct ServerAttr : Attr {
  uint32_t chunkCount = 0;
  bool tailUnclean = false;            // the bytes past the end of the file may hold old data
  LeaseMode lease = LeaseMode::kNone;  // the lease that the session holds from this reply on
  uint64_t leaseSerial = 0;
  bool mayExtend = false;    // a shared lease allows writes past the end of the file
  bool bare = false;         // no extended attributes, no access control list
  bool underQuota = false;   // true if the file needs reserved quota to grow (file_quota.cc)
  bool readOnly = false;     // true if the write lease allows no change (mds/readonly/README.md)
  bool ownerQuotas = false;  // true if a quota may refuse a new owner or group
  // True if the file may have holes inside its chunks, or space reserved past its end.
  bool sparse = false;
  // For a sparse file, the number of stored 4 KiB blocks. Empty if the blocks have not been counted
  // since the file's last change.
  std::optional<uint64_t> blocks;
  // A map epoch. It rises when a client's session expires, if that client may have written the
  // file. Empty if the MDS does not send this field.
  std::optional<MapEpoch> dataFence;
  SessionId expiredWriter = {};        // see Attr.expiredWriter
  uint64_t pass = 0;                   // see passes.h
  std::optional<ChunkAddr> onlyChunk;  // see MdsRequest.withChunk
};

}  // namespace cairn::client
