// Manages the file that holds the secret key for signing the audit trail's next seal. A *seal* is a
// signature over the latest hash in the trail's hash chain. Each key signs one seal. The key is
// never in a log, database or dump. The function below blocks the calling thread.
#pragma once

#include "common/audit/files.h"
#include "common/audit/seal.h"

namespace cairn::mds {

// Returns the secret key for the seal that follows the seal `previous`. When the function returns,
// the file at `path` durably holds this key and no other. Each seal contains the public key of the
// next seal (Seal::nextKey). The result depends on the key that was in the file:
//   - If the file's key matches `previous->nextKey`, the result is the file's key.
//   - If the file's key signed `previous`, the result is a key derived from the file's key.
//   - Otherwise the result is `fresh`. This case includes a missing file and an empty `previous`.
// Fails if the file exists but cannot be read.
Result<audit::Digest> advanceSealingKey(leveldb::Env& files, const std::string& path,
                                        const std::optional<audit::Seal>& previous,
                                        const audit::Digest& fresh);

}  // namespace cairn::mds
