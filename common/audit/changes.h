// The part of the audit trail that `cairn watch` needs. Pure; any thread.
#pragma once

#include "common/audit/record.h"

namespace cairn::audit {

[[nodiscard]] bool setsAttributes(const Record& record);

// Returns the part of the record that a client may see if its key has a weaker role than admin.
//   - The record of a change of a file keeps its paths, but names no user, program or machine.
//   - The record of an expired session, of a metadata restore or of `audit-off` keeps its number,
//     time, operation and session. For an expired session, it also keeps the detail.
//   - Any other record keeps only its number and time. Examples are a read, a refused request, and
//     the other commands of an administrator.
[[nodiscard]] Record reducedForWatchers(const Record& record);

}  // namespace cairn::audit
