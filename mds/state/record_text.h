// Formats records of the MDS database as readable text (cairn-mds --inspect). A pure function.
#pragma once

#include <string>
#include <string_view>

#include "common/base/result.h"

namespace cairn::mds {

// One line, no newline: the kind, the key, and the main fields as name=value. Records other
// than those of files, snapshots and counters are shown in hexadecimal. Errors: those of records.h.
Result<std::string> recordText(std::string_view key, std::string_view value);

}  // namespace cairn::mds
