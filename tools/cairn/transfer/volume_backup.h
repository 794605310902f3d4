// `cairn volume backup`: adds one image to a series (image_series.h). See cairn-volume-backup(7).
#pragma once

#include "tools/cairn/transfer/site.h"

namespace cairn::tools::transfer {

struct VolumeBackup {
  std::string volume, directory;
  std::optional<std::string> snapshot;  // if not given, the backup takes a snapshot of its own
  bool full = false;
};

// Prints the path of the new image, once that image is durable.
Task<Result<void>> backUpVolume(Site& site, VolumeBackup request);

}  // namespace cairn::tools::transfer
