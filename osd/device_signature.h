// Uses libblkid to detect that a disk is already in use. Such a disk holds a filesystem, an
// encrypted volume or a partition table, or is a RAID or LVM member.
#pragma once

#include <string>

#include "common/base/result.h"

namespace cairn::osd {

// Describes the contents ("ext4, labelled photos"); empty if no signature is found. Blocks the
// thread while it reads the device.
Result<std::string> deviceSignature(const std::string& device);

}  // namespace cairn::osd
