#include "osd/devices/scanner.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

#include <algorithm>
#include <fstream>

#include "osd/devices/smartctl.h"

namespace cairn::osd {
namespace {

constexpr int kMaxDeviceLayers = 16;

// Empty if the file cannot be read.
std::string startOfFile(const std::filesystem::path& path, size_t limit) {
  std::ifstream in(path, std::ios::binary);
  std::string text(limit, '\0');
  in.read(text.data(), static_cast<std::streamsize>(limit));
  text.resize(static_cast<size_t>(in.gcount()));
  return text;
}

std::string sysfsText(const std::filesystem::path& path, size_t headerBytes = 0) {
  std::string text = startOfFile(path, 256).erase(0, headerBytes);
  std::erase_if(text, [](char c) { return c < ' ' || c > '~'; });
  text.erase(text.find_last_not_of(' ') + 1);
  return text.erase(0, text.find_first_not_of(' '));
}

DeviceLabel labelInSysfs(const std::filesystem::path& disk) {
  std::string serial = sysfsText(disk / "device/serial");               // NVMe
  if (serial.empty()) serial = sysfsText(disk / "device/vpd_pg80", 4);  // SCSI and ATA
  if (serial.empty()) serial = sysfsText(disk / "serial");              // virtio
  return {disk.filename(), sysfsText(disk / "device/model"), serial};
}

}  // namespace

void DeviceScanner::descend(const std::filesystem::path& link, const Labels& known, Labels& found,
                            int depth) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::path disk = fs::canonical(link, error);
  if (error || depth == kMaxDeviceLayers) return;
  if (fs::exists(disk / "partition", error)) disk = disk.parent_path();
  // A mapping or an array whose disks have vanished is no disk itself.
  bool stacked = fs::exists(disk / "dm", error) || fs::exists(disk / "md", error);
  for (fs::directory_iterator at(disk / "slaves", error), end; at != end; at.increment(error)) {
    stacked = true;
    descend(at->path(), known, found, depth + 1);
  }
  if (stacked) return;
  // A label is read only once: a dying disk may not answer again.
  const std::string sequence = sysfsText(disk / "diskseq");
  const std::string key = disk.filename().string() + "." + (sequence.empty() ? "0" : sequence);
  found[key] = known.contains(key) ? known.at(key) : labelInSysfs(disk);
}

DiskDevice DeviceScanner::withSmart(const std::string& key, DeviceLabel label, WallNs now) const {
  const std::string path = smart_ + "/" + key + ".json";
  struct stat file{};
  if (smart_.empty() || ::stat(path.c_str(), &file) != 0 || !S_ISREG(file.st_mode)) return {label};
  DiskDevice device = parseSmartctl(startOfFile(path, kMiB / 4));
  // smartctl's texts win, because sysfs cuts the model of an ATA disk after 16 characters.
  device.label.name = label.name;
  if (device.label.model.empty()) device.label.model = label.model;
  if (device.label.serial.empty()) device.label.serial = label.serial;
  if (device.smart)
    device.smart->ageSec = static_cast<uint32_t>(
        std::clamp<int64_t>(Duration(now) / 1s - file.st_mtime, 0, UINT32_MAX));
  return device;
}

std::vector<DiskDevice> DeviceScanner::scan(WallNs now) {
  if (below_.empty())
    for (const std::string& path : paths_) {
      struct stat file{};
      if (::stat(path.c_str(), &file) != 0) continue;
      const dev_t number = S_ISBLK(file.st_mode) ? file.st_rdev : file.st_dev;
      below_.try_emplace(std::to_string(major(number)) + ":" + std::to_string(minor(number)));
    }
  Labels all;
  for (auto& [number, known] : below_) {
    Labels found;
    descend(sysfs_ / "dev/block" / number, known, found, 0);
    if (!found.empty()) known = std::move(found);
    all.insert(known.begin(), known.end());
  }
  std::vector<DiskDevice> devices;
  for (const auto& [key, label] : all) devices.push_back(withSmart(key, label, now));
  return devices;
}

}  // namespace cairn::osd
