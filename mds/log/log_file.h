// The file of a command log. If Env::diskKeys is set, the file is encrypted, and ends in two copies
// of its key header (common/crypto/FORMAT.md). The returned File hides both facts.
#pragma once

#include <memory>
#include <string>

#include "common/base/env.h"
#include "common/disk/disk.h"

namespace cairn::mds {

// Creates a file of size `bytes` that reads as all zeros. Durable when it completes. Errors: as
// Disk::open.
Task<Result<std::unique_ptr<File>>> createLogFile(Env& env, std::string path, uint64_t bytes);

// Opens the file, and rewrites each key header that is damaged or uses an older disk key. An
// unencrypted log stays unencrypted.
Task<Result<std::unique_ptr<File>>> openLogFile(Env& env, std::string path);

// If Env::diskKeys is set, atomically replaces an unencrypted log by an encrypted copy. If the log
// is already encrypted, only checks that Env::diskKeys has the log's disk key. A missing or damaged
// file is left for openLogFile() to report.
Task<Result<void>> encryptLogFile(Env& env, std::string path);

}  // namespace cairn::mds
