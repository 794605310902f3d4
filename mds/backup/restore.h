// Restores a backup into the data directory of a stopped MDS. The old metadata is moved aside, not
// deleted.
#pragma once

#include <string>

#include "common/base/env.h"
#include "mds/backup/rebuild.h"

namespace cairn::mds {

struct RestoreOptions {
  std::string directory;  // the metadata directory; created if it is missing
  RebuildOptions from;    // `from.oldLogs` is ignored
  uint64_t logBytes = 0;
  // The directory into which the restored server writes its dumps. Any *.moves files that lie
  // beside the dump are copied into this directory. These files record the chunks that were moved
  // between pools.
  std::string backups;
  // Optional. Runs when the new metadata is complete, before it replaces the old.
  std::function<Task<Result<void>>(Uuid cluster)> beforeReplacing = {};
};

struct Restored {
  Rebuilt rebuilt;
  std::string replaced;  // where the earlier metadata was moved; empty: there was none
};

// Durable when it completes. Builds the new metadata in a subdirectory, and then replaces the old
// metadata with it. The replacement takes several renames. An error or a crash before the renames
// leaves the old metadata in place. After an error or a crash between the renames, the daemon
// refuses to start until the restore is repeated.
// Errors: kBusy (a daemon uses the directory), kWrongCluster, those of Rebuild::run().
Task<Result<Restored>> restoreMetadata(Env& env, RestoreOptions options);

}  // namespace cairn::mds
