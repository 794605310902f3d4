// Restores a dump into a data directory. No server runs meanwhile, and no existing data is deleted.
#pragma once

#include <string>

#include "common/base/env.h"
#include "mds/state/dump.h"

namespace cairn::mds {

struct RestoreOptions {
  std::string directory;  // the metadata directory; created if it is missing
  std::string dump;
  uint64_t logBytes = 0;
};

struct Restored {
  DumpInfo dump;
  std::string replaced;  // where the earlier metadata was moved; empty: there was none
};

// Durable when it completes. The new database is made beside the old one: an error, or a crash,
// leaves the old one in place. Errors: kBusy (a daemon uses the directory), kWrongCluster,
// kCorrupt (the dump is damaged), any file system error.
Task<Result<Restored>> restoreMetadata(Env& env, RestoreOptions options);

}  // namespace cairn::mds
