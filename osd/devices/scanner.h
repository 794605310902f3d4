// Finds the physical devices behind a store in sysfs, and adds the SMART data that the script
// cairn-smart has left for them. Needs no privileges. Blocks; one thread at a time.
#pragma once

#include <filesystem>
#include <map>

#include "common/base/units.h"
#include "common/cluster/disk_report.h"

namespace cairn::osd {

class DeviceScanner {
 public:
  // `paths` are block devices, or files and directories on them. `smart` is the setting osd.smart.
  DeviceScanner(std::vector<std::string> paths, std::string smart,
                std::filesystem::path sysfs = "/sys")
      : paths_(std::move(paths)), smart_(std::move(smart)), sysfs_(std::move(sysfs)) {}

  // Empty if no path lies on a block device. If a path's device vanishes from sysfs, later scans
  // still list that device.
  std::vector<DiskDevice> scan(WallNs now);

 private:
  // By "NAME.DISKSEQ". The kernel reuses the name of a disk, but not its sequence number.
  using Labels = std::map<std::string, DeviceLabel>;
  void descend(const std::filesystem::path& link, const Labels& known, Labels& found, int depth);
  [[nodiscard]] DiskDevice withSmart(const std::string& key, DeviceLabel label, WallNs now) const;

  const std::vector<std::string> paths_;
  const std::string smart_;
  const std::filesystem::path sysfs_;
  std::map<std::string, Labels> below_;  // by "MAJOR:MINOR" of the paths
};

}  // namespace cairn::osd
