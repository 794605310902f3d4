// Checks whether a record of the MDS database can be read. Pure.
#pragma once

#include <string_view>

#include "common/base/result.h"

namespace cairn::mds {

// Decodes the record according to the first letter of its key. Errors: kCorrupt or kVersion; the
// message names the key. A record of an unknown kind is accepted.
Result<void> checkRecord(std::string_view key, std::string_view value);

}  // namespace cairn::mds
