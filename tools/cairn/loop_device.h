// The kernel's loop devices, loop(4). All calls block, and those that change a device need root.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/owned_fd.h"
#include "common/base/result.h"

namespace cairn::tools {

struct LoopDevice {
  std::string device;  // /dev/loopN
  // The path of its file. If the file's mount was detached, the path begins at that mount.
  std::string file;
};

// The loop devices that have a file. Reads only /sys, so it works while a mount hangs.
std::vector<LoopDevice> loopDevices();

// Does not reserve the device.
Result<unsigned> freeLoopNumber();

// Makes a free loop device use the open file `fd` with direct I/O, and returns the device's path.
// The device keeps the open file description, so the locks on `fd` stay held. `prepare` is called
// with the device's number before the file is attached. If another process takes that device first,
// `prepare` is called again for the next free device.
// If `holder` is given, it receives an exclusive descriptor of the device, which keeps mount(8) and
// LVM away. The device then shows no partitions, and releases its file at its last close.
Result<std::string> attachLoop(int fd, bool readOnly,
                               const std::function<Result<void>(unsigned)>& prepare,
                               std::optional<OwnedFd>* holder);

// The inode number of the device's file. Asks the file's mount. Empty if that mount has died, or if
// the caller may not open the device.
std::optional<uint64_t> loopInode(const std::string& device);

// Gives the device the size that the kernel has cached for its file.
Result<void> resizeLoop(const std::string& device);

// Flushes the device and releases its file. Returns false if a flush failed; the file is released
// all the same. Errors: kBusy if the device or a partition is mounted or open; the file then stays
// attached.
Result<bool> detachLoop(const std::string& device);

}  // namespace cairn::tools
