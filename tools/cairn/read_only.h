// Requests about read-only directories; see cairn-protection(7). An MDS that is too old for them
// gives kNotSupported.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

Task<Result<void>> setReadOnly(MdsConnection& mds, InodeId dir);
// Errors: kReadOnly if a directory above keeps `dir` read-only. The setting of `dir` itself is
// removed in that case too.
Task<Result<void>> unsetReadOnly(MdsConnection& mds, InodeId dir);
// Does not look at the directories above `dir`. With an MDS that is too old, the result is false.
Task<Result<bool>> isSetReadOnly(MdsConnection& mds, InodeId dir);

}  // namespace cairn::tools
