// Applies the disk keys to the data directory of a metadata server that is not serving yet.
#pragma once

#include <string>

#include "common/base/env.h"
#include "common/reactor/task.h"
#include "mds/server/data_directory.h"

namespace cairn::mds {

// Fails if the database or the audit trail needs a key that Env::diskKeys lacks. Blocks the thread.
Result<void> checkDirectoryKeys(Env& env, const std::string& directory);

// Checks the keys. Then converts the command log, the audit trail and the dumps to the current disk
// key. The database is converted later, when it is opened. Logs a warning for each dump or audit
// file that cannot be converted. The call blocks.
Task<Result<void>> rekeyDirectory(Env& env, DataDirectory& directory, std::string dumps);

}  // namespace cairn::mds
