// Formats records of the MDS database as readable text (cairn-mds --inspect). A pure function.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::mds {

// Returns one line without a newline. For the following records, the line has the kind, the key,
// and the main fields as name=value:
//   - inodes, dentries, xattrs and chunks, both live and as old versions;
//   - garbage, sessions, snapshots and counters.
// Other records are shown in hexadecimal. Errors: kCorrupt, kVersion (see records.h).
Result<std::string> recordText(std::string_view key, std::string_view value);

}  // namespace cairn::mds
