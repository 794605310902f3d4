// Builds the query of `cairn audit search` and `export` from the command line.
#pragma once

#include "common/audit/query.h"
#include "tools/cairn/audit.h"

namespace cairn::tools {

// Parses `text`, the value of the option `flag`. The value is an age such as 30min, or a UTC time.
// Errors: kInvalid.
Result<int64_t> auditTimeUs(const std::string& flag, const std::string& text);

// If `arguments.target` names no cluster and `arguments.path` lies in a Cairn mount, sets the
// target to that mount's cluster.
// Errors: kInvalid.
Result<audit::Query> auditQueryOf(AuditArguments& arguments);

}  // namespace cairn::tools
