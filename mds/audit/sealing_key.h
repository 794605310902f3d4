// The file with the secret key for the next seal. It is in no log, database or dump. Blocks.
#pragma once

#include "common/audit/files.h"
#include "common/audit/seal.h"

namespace cairn::mds {

// The secret for the seal after `previous`. It is the only one in the file, durably, when this
// returns. If the file has no key that leads there, `fresh` takes its place.
Result<audit::Digest> advanceSealingKey(leveldb::Env& files, const std::string& path,
                                        const std::optional<audit::Seal>& previous,
                                        const audit::Digest& fresh);

}  // namespace cairn::mds
