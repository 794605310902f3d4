// *Rekeys* existing files: rewrites them so that they are encrypted with the current disk key. The
// calls block.
#pragma once

#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/kv/encrypted_env.h"

namespace cairn {

class Log;

// Fails if the file is encrypted with a key that `keys` lacks. `keys` may be null. Succeeds if the
// file is unreadable, because the code that later reads the file reports a better error.
Result<void> checkFileKey(leveldb::Env& stored, const std::string& path, const DiskKeys* keys);

// Lists the paths in `directory`. If a rewrite was interrupted, its unfinished copy may still be in
// the directory. The call removes these copies and does not list them.
Result<std::vector<std::string>> listForRekey(leveldb::Env& files, const std::string& directory);

// True if the file is unencrypted, or is encrypted with an older disk key. False if the file is
// empty, or if its key header (encrypted_env.h) is damaged.
Result<bool> needsRekey(EncryptedEnv& files, const std::string& path);
// Calls EncryptedEnv::rewrite() if needsRekey().
Result<void> rekeyFile(EncryptedEnv& files, const std::string& path, leveldb::Env& reader);

// Rekeys all files of a closed database. After a crash, each file has its old or its new form.
// If the copying of a table fails with kIo, the table keeps its old form, so that the rest of the
// database stays usable. Such a table is reported to `log`, which may be null.
Result<void> rekeyDatabase(EncryptedEnv& files, const std::string& path, Log* log);

}  // namespace cairn
