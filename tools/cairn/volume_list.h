// `cairn volume ls`.
#pragma once

#include "tools/cairn/volume_session.h"

namespace cairn::tools::volume {

// Prints the volumes, and where each is attached.
Task<Result<void>> listVolumes(Session s, bool asJson);

}  // namespace cairn::tools::volume
