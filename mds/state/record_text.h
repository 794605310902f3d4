// Formats records of the MDS database as readable text (cairn-mds --inspect). A pure function.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::mds {

// One line, no newline: the kind, the key, and the main fields as name=value. This applies to
// inodes, dentries, xattrs, chunks and their old versions, and to garbage, sessions, snapshots and
// counters. Other records are shown in hexadecimal. Errors: kCorrupt, kVersion (see records.h).
Result<std::string> recordText(std::string_view key, std::string_view value);

}  // namespace cairn::mds
