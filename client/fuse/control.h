// Commands from tools to a mount: ioctl(2) on any of its files or directories, without an argument.
#pragma once

#include <sys/ioctl.h>

namespace cairn::client {

// Makes everything written through the mount durable. Errors: ENOTTY if the mount runs an older
// version, or is not a Cairn mount.
constexpr unsigned kSyncMount = _IO(0xCA, 1);

}  // namespace cairn::client
