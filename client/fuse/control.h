// Commands that tools send to a mount. Each command is an ioctl(2) without an argument, and works
// on any file or directory of the mount.
#pragma once

#include <sys/ioctl.h>

namespace cairn::client {

// Makes everything written through the mount durable. Errors: ENOTTY if the mount runs an older
// version of Cairn, or is not a Cairn mount.
constexpr unsigned kSyncMount = _IO(0xCA, 1);

}  // namespace cairn::client
