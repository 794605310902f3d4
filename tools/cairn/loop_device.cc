#include "tools/cairn/loop_device.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <thread>

#include "common/base/owned_fd.h"
#include "common/base/units.h"

namespace cairn::tools {

namespace {

// Disk images with a partition table count in sectors of this size.
constexpr uint32_t kSectorBytes = 512;

Error loopError(int err, const std::string& device) {
  Error error = errnoError(err, device);
  if (err == EACCES || err == EPERM) error.message += "; run this as root";
  if (err == ENOENT || err == ENODEV)
    error.message += "; run modprobe loop, or give the container the machine's /dev";
  return error;
}

Error inUse(const std::string& device) {
  return Error{Errc::kBusy, device + " is in use; unmount its filesystems and close it (lsblk " +
                                device + "; fuser -v " + device + "*), then run this again"};
}

// While another process has the device open, LOOP_CLR_FD only sets LO_FLAGS_AUTOCLEAR. udev opens
// a device for a moment after each change, so this waits a little.
Result<void> clearNow(int fd, const std::string& device) {
  constexpr Duration kPatience = 1s, kInterval = 20ms;
  for (Duration waited = 0s; waited < kPatience; waited += kInterval) {
    if (::ioctl(fd, LOOP_CLR_FD) != 0)
      return errno == ENXIO ? Result<void>() : fail(loopError(errno, device));
    if (waited != 0s) std::this_thread::sleep_for(kInterval);
  }
  loop_info64 info{};
  if (::ioctl(fd, LOOP_GET_STATUS64, &info) != 0 && errno == ENXIO) return {};
  info.lo_flags &= ~uint32_t{LO_FLAGS_AUTOCLEAR};
  if (::ioctl(fd, LOOP_SET_STATUS64, &info) != 0) return fail(loopError(errno, device));
  return fail(inUse(device));
}

}  // namespace

std::vector<LoopDevice> loopDevices() {
  // The kernel also appends this if the mount has only dropped the name from its cache.
  constexpr std::string_view kDeleted = " (deleted)";
  std::vector<LoopDevice> devices;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator("/sys/block", ec)) {
    std::ostringstream text;
    text << std::ifstream(entry.path() / "loop/backing_file").rdbuf();
    std::string file = text.str();
    if (file.empty()) continue;
    file.pop_back();  // the line feed
    if (file.ends_with(kDeleted)) file.resize(file.size() - kDeleted.size());
    devices.push_back({"/dev/" + entry.path().filename().string(), std::move(file)});
  }
  std::ranges::sort(devices, {}, &LoopDevice::device);
  return devices;
}

Result<std::string> attachLoop(int fd, bool readOnly,
                               const std::function<Result<void>(unsigned)>& prepare) {
  constexpr int kTries = 64;
  const std::string controlPath = "/dev/loop-control";
  const OwnedFd control(::open(controlPath.c_str(), O_RDWR | O_CLOEXEC));
  if (control.fd < 0) return fail(loopError(errno, controlPath));
  loop_config config{};
  config.fd = static_cast<uint32_t>(fd);
  config.block_size = kSectorBytes;
  config.info.lo_flags = LO_FLAGS_DIRECT_IO | LO_FLAGS_PARTSCAN;
  if (readOnly) config.info.lo_flags |= LO_FLAGS_READ_ONLY;
  for (int tries = 1;; ++tries) {
    const int number = ::ioctl(control.fd, LOOP_CTL_GET_FREE);
    if (number < 0) return fail(loopError(errno, controlPath));
    TRY(prepare(static_cast<unsigned>(number)));
    std::string device = "/dev/loop" + std::to_string(number);
    const OwnedFd loop(::open(device.c_str(), O_RDWR | O_CLOEXEC));
    if (loop.fd >= 0 && ::ioctl(loop.fd, LOOP_CONFIGURE, &config) == 0) return device;
    // Another process has taken the device, or is releasing it again.
    if ((errno != EBUSY && errno != ENXIO) || tries == kTries)
      return fail(loopError(errno, device));
  }
}

Result<void> resizeLoop(const std::string& device) {
  const OwnedFd loop(::open(device.c_str(), O_RDONLY | O_CLOEXEC));
  if (loop.fd < 0 || ::ioctl(loop.fd, LOOP_SET_CAPACITY) != 0)
    return fail(loopError(errno, device));
  return {};
}

Result<bool> detachLoop(const std::string& device) {
  const OwnedFd loop(::open(device.c_str(), O_RDONLY | O_EXCL | O_CLOEXEC));
  if (loop.fd < 0) return fail(errno == EBUSY ? inUse(device) : loopError(errno, device));
  const bool flushed = ::fsync(loop.fd) == 0;
  TRY(clearNow(loop.fd, device));
  return flushed;
}

}  // namespace cairn::tools
