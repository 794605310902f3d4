// Builds the query of `cairn audit search` and `export` from the command line.
#pragma once

#include "common/audit/query.h"
#include "tools/cairn/audit.h"

namespace cairn::tools {

// Parses `text`, an age or a time in UTC, which was given to the option `flag`.
// Errors: kInvalid.
Result<int64_t> auditTimeUs(const std::string& flag, const std::string& text);

// If `arguments.target` names no cluster and `arguments.path` lies in a Cairn mount, sets the
// target to that mount's cluster.
// Errors: kInvalid.
Result<audit::Query> auditQueryOf(AuditArguments& arguments);

}  // namespace cairn::tools
