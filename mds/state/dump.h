// A dump: all records of the MDS database at one moment, in one self-checking file. The format is
// in mds/FORMAT.md. Any thread; calls block.
#pragma once

#include <atomic>
#include <string>

#include "common/base/ids.h"
#include "common/base/uuid.h"
#include "common/kv/kv.h"
#include "common/reactor/clock.h"
#include "mds/state/command_mark.h"

namespace cairn::mds {

struct DumpInfo {
  Uuid cluster;
  CommandMark last;  // the last command whose effects the dump holds
  WallNs time = 0;   // when the dump was started
  uint64_t records = 0;
};

struct DumpLimits {
  // If another thread sets `*stop`, the dump ends with kCanceled.
  const std::atomic<bool>* stop = nullptr;
  uint64_t bytes = UINT64_MAX;  // the dump fails with kNoSpace if its file would be larger
};

// Writes `records` to `path`. Also decodes each record, to detect damage. An error leaves no new
// file. Errors: kCorrupt (the message describes the first damaged record and counts the others);
// kCanceled or kNoSpace (see DumpLimits); any file system error.
Result<DumpInfo> writeDump(leveldb::Env& files, const std::string& path, KvIterator& records,
                           WallNs now, DumpLimits limits);

// Returns the DumpInfo; reads only a few records. kCorrupt if the file is not a dump, or is
// truncated.
Result<DumpInfo> readDumpInfo(leveldb::Env& files, const std::string& path);

// Writes all records of the dump into the empty database `into`, durably. Verifies all checksums of
// the dump first.
Result<DumpInfo> readDump(leveldb::Env& files, const std::string& path, Kv& into);

// Durably prepares a restored database for service. Its records show the state at the time `then`.
//
// The state of OSDs and mounts may be newer. So the call deletes the sessions and their stored
// replies: mounts open new sessions with empty caches. Also, inode numbers may have been allocated
// between `then` and `now`. To avoid reusing them, the inode counter is advanced by an estimate:
// 10,000 for each second, but at most 2^26. If `then` is later than `now`, it is advanced by 2^26.
Result<void> markRestored(Kv& database, WallNs then, WallNs now);

}  // namespace cairn::mds
