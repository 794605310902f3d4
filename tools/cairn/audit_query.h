// Builds the query of `cairn audit search` and `export` from the command line.
#pragma once

#include "common/audit/query.h"
#include "tools/cairn/audit.h"

namespace cairn::tools {

// Returns the query. If `arguments.path` lies in a Cairn mount, that mount's cluster is the default
// target: it is stored in `arguments.target` if no cluster is named there.
// Errors: kInvalid.
Result<audit::Query> auditQueryOf(AuditArguments& arguments);

}  // namespace cairn::tools
