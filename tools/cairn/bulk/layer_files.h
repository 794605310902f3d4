// Finds the files of an overlay in the target of `cairn cp --delete`.
//
// The mount table has the paths of an overlay's layers, but these paths may lead to other
// directories by now. So the check compares names and birth times: an overlay shows each file with
// the name and the birth time that the file has in its layer. A copy of the file has another birth
// time, and does not match. A hard link or a snapshot of the file has the same birth time, and so
// counts as the file itself.
#pragma once

#include "common/base/result.h"
#include "tools/cairn/bulk/commands.h"

namespace cairn::tools::bulk {

// Fails if `options.target` holds a file that one of `overlays` shows. Each of those is the path of
// a directory on an overlay mount. Reads the attributes of all files on both sides.
Result<void> checkHoldsNoLayerFile(const CopyOptions& options,
                                   const std::vector<std::string>& overlays);

}  // namespace cairn::tools::bulk
