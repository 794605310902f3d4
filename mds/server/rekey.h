// Applies the disk keys to the data directory of a metadata server that is not serving yet.
#pragma once

#include <string>

#include "common/base/env.h"
#include "common/reactor/task.h"
#include "mds/server/data_directory.h"

namespace cairn::mds {

// Fails if the database or the audit trail needs a key that Env::diskKeys lacks. Blocks.
Result<void> checkDirectoryKeys(Env& env, const std::string& directory);

// Checks the keys, and then brings the command log, the audit trail and the dumps under the current
// key. The database follows when it is opened. Logs a warning for each dump or file of the trail
// that stays as it is. Blocks.
Task<Result<void>> rekeyDirectory(Env& env, DataDirectory& directory, std::string dumps);

}  // namespace cairn::mds
