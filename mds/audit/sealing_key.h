// The file with the secret key for the next seal. The key is never in a log, database or dump. The
// function below blocks the calling thread.
#pragma once

#include "common/audit/files.h"
#include "common/audit/seal.h"

namespace cairn::mds {

// Returns the secret key for the seal after `previous`. When it returns, the file durably holds
// this key and no other. If the file holds the key that signed `previous`, the next key is derived
// from it. If the file already holds the next key, that key is returned. The argument `fresh`
// becomes the key if there is no previous seal, if the file is missing, or if the file holds
// neither of these keys. Any other failure to read the file is an error.
Result<audit::Digest> advanceSealingKey(leveldb::Env& files, const std::string& path,
                                        const std::optional<audit::Seal>& previous,
                                        const audit::Digest& fresh);

}  // namespace cairn::mds
