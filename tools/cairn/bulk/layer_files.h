// Finds the files of an overlay in the target of `cairn cp --delete`.
//
// The paths of the layers in the mount table can lead anywhere by now. But an overlay shows each
// file with the name and the birth time that it has in its layer. A copy has another birth
// time, but a hard link or a snapshot of the file counts as the file itself.
#pragma once

#include "common/base/result.h"
#include "tools/cairn/bulk/commands.h"

namespace cairn::tools::bulk {

// Fails if `options.target` holds a file that one of `overlays` shows. Each of those is the path of
// a directory on an overlay mount. Reads the attributes of all files on both sides.
Result<void> checkHoldsNoLayerFile(const CopyOptions& options,
                                   const std::vector<std::string>& overlays);

}  // namespace cairn::tools::bulk
