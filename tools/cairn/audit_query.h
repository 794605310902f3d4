// Builds the query of `cairn audit search` and `export` from the command line.
#pragma once

#include "common/audit/query.h"
#include "tools/cairn/audit.h"

namespace cairn::tools {

// A path on a mount also chooses the cluster, unless `arguments.target` names one.
// Errors: kInvalid.
Result<audit::Query> auditQueryOf(AuditArguments& arguments);

}  // namespace cairn::tools
