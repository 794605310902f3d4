#include "tools/cairn/loop_device.h"

#include <fcntl.h>
#include <linux/loop.h>
#include <sys/ioctl.h>

#include <algorithm>
#include <chrono>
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

// The text of /sys/block/loopN/NAME; empty if there is none.
std::string loopAttribute(const std::filesystem::path& device, const char* name) {
  std::ostringstream text;
  text << std::ifstream("/sys/block" / device.filename() / name).rdbuf();
  std::string value = text.str();
  if (value.ends_with('\n')) value.pop_back();
  return value;
}

// Does not use LOOP_GET_STATUS64, which fails if the file's mount has died.
Result<void> setAutoclear(int fd, const std::string& device, bool on) {
  loop_info64 info{};
  std::istringstream(loopAttribute(device, "loop/offset")) >> info.lo_offset;
  std::istringstream(loopAttribute(device, "loop/sizelimit")) >> info.lo_sizelimit;
  if (on) info.lo_flags = LO_FLAGS_AUTOCLEAR;
  if (::ioctl(fd, LOOP_SET_STATUS64, &info) != 0) return fail(loopError(errno, device));
  return {};
}

}  // namespace

std::vector<LoopDevice> loopDevices() {
  // The kernel also appends this if the mount has only dropped the name from its cache.
  constexpr std::string_view kDeleted = " (deleted)";
  std::vector<LoopDevice> devices;
  std::error_code ec;
  for (const auto& entry : std::filesystem::directory_iterator("/sys/block", ec)) {
    std::string file = loopAttribute(entry.path(), "loop/backing_file");
    if (file.empty()) continue;
    if (file.ends_with(kDeleted)) file.resize(file.size() - kDeleted.size());
    devices.push_back({"/dev/" + entry.path().filename().string(), std::move(file)});
  }
  std::ranges::sort(devices, {}, &LoopDevice::device);
  return devices;
}

Result<unsigned> freeLoopNumber() {
  const std::string controlPath = "/dev/loop-control";
  const OwnedFd control(::open(controlPath.c_str(), O_RDWR | O_CLOEXEC));
  const int number = control.fd < 0 ? -1 : ::ioctl(control.fd, LOOP_CTL_GET_FREE);
  if (number < 0) return fail(loopError(errno, controlPath));
  return static_cast<unsigned>(number);
}

Result<std::string> attachLoop(int fd, bool readOnly,
                               const std::function<Result<void>(unsigned)>& prepare,
                               std::optional<OwnedFd>* holder) {
  constexpr int kTries = 64;
  loop_config config{};
  config.fd = static_cast<uint32_t>(fd);
  config.block_size = kSectorBytes;
  config.info.lo_flags = LO_FLAGS_DIRECT_IO | (holder ? LO_FLAGS_AUTOCLEAR : LO_FLAGS_PARTSCAN);
  if (readOnly) config.info.lo_flags |= LO_FLAGS_READ_ONLY;
  for (int tries = 1;; ++tries) {
    const auto number = freeLoopNumber();
    TRY(number);
    TRY(prepare(*number));
    std::string device = "/dev/loop" + std::to_string(*number);
    std::optional<OwnedFd> own;
    const int flags = O_RDWR | O_CLOEXEC | (holder ? O_EXCL : 0);
    const OwnedFd& loop = (holder ? *holder : own).emplace(::open(device.c_str(), flags));
    if (loop.fd >= 0 && ::ioctl(loop.fd, LOOP_CONFIGURE, &config) == 0) return device;
    // Another process has taken the device, or is releasing it again.
    if ((errno != EBUSY && errno != ENXIO) || tries == kTries)
      return fail(loopError(errno, device));
    if (holder) holder->reset();  // an exclusive open would block the device's owner
  }
}

std::optional<uint64_t> loopInode(const std::string& device) {
  const OwnedFd loop(::open(device.c_str(), O_RDONLY | O_CLOEXEC));
  loop_info64 info{};
  if (loop.fd < 0 || ::ioctl(loop.fd, LOOP_GET_STATUS64, &info) != 0) return std::nullopt;
  return info.lo_inode;
}

Result<void> resizeLoop(const std::string& device) {
  const OwnedFd loop(::open(device.c_str(), O_RDONLY | O_CLOEXEC));
  if (loop.fd < 0 || ::ioctl(loop.fd, LOOP_SET_CAPACITY) != 0)
    return fail(loopError(errno, device));
  return {};
}

// The last close of a device with LO_FLAGS_AUTOCLEAR first writes the cache back, and then releases
// the file. LOOP_CLR_FD would make those writes fail, and they can be newer than any fsync here.
// The release also erases the record of failed writes, so each attempt has its own fsync.
Result<bool> detachLoop(const std::string& device) {
  // udev opens a device for a moment after each change.
  constexpr Duration kPatience = 1s, kInterval = 20ms;
  const std::string sequence = loopAttribute(device, "diskseq");  // changes with the device's file
  const auto released = [&] {
    return loopAttribute(device, "loop/backing_file").empty() ||
           loopAttribute(device, "diskseq") != sequence;
  };
  bool flushed = true;
  // Opens the device, sets or clears the flag, and closes it. Does nothing after the release.
  const auto visit = [&](bool release) -> Result<void> {
    const OwnedFd loop(::open(device.c_str(), O_RDONLY | O_CLOEXEC | (release ? O_EXCL : 0)));
    const int err = errno;
    if (released()) return {};
    if (loop.fd < 0) return fail(err == EBUSY ? inUse(device) : loopError(err, device));
    TRY(setAutoclear(loop.fd, device, release));
    if (release && ::fsync(loop.fd) != 0) flushed = false;
    return {};
  };
  for (std::optional<std::chrono::steady_clock::time_point> deadline;;) {
    TRY(visit(true));
    TRY(visit(false));
    if (released()) return flushed;
    const auto now = std::chrono::steady_clock::now();
    if (!deadline) deadline = now + kPatience;  // the first flush can take long
    if (now >= *deadline) break;
    std::this_thread::sleep_for(kInterval);
  }
  Error error = inUse(device);
  if (!flushed) error.message += "; also, a flush failed, so recent writes may be lost";
  return fail(error);
}

}  // namespace cairn::tools
