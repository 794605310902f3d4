// Keeps the OSD's report about its disk up to date. One reactor thread.
#pragma once

#include <deque>
#include <functional>

#include "common/cluster/disk_report.h"
#include "common/disk/watched_disk.h"
#include "common/reactor/sync.h"

namespace cairn::osd {

using ScanDevices = std::function<std::vector<DiskDevice>(WallNs now)>;

class DeviceMonitor {
 public:
  // The references must outlive this object.
  DeviceMonitor(Reactor& reactor, const DiskTotals& totals)
      : reactor_(reactor), totals_(totals), stopped_(reactor) {}

  // Runs until stop(). Calls `scan` on a pool thread.
  Task<void> run(ScanDevices scan);
  void stop() { stopped_.set(); }
  void setMuted(bool muted) { muted_ = muted; }

  [[nodiscard]] DiskReport report() const;

 private:
  Reactor& reactor_;
  const DiskTotals& totals_;
  std::deque<DiskTotals> samples_{totals_};  // of the last minute, the oldest first
  std::vector<DiskDevice> devices_;
  bool muted_ = false;
  Event stopped_;
};

}  // namespace cairn::osd
