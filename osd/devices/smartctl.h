// Reads the output of `smartctl --json` for ATA, NVMe and SCSI devices. Pure.
#pragma once

#include "common/cluster/disk_report.h"

namespace cairn::osd {

// Accepts any text. Does not set DeviceLabel::name or SmartData::ageSec. DiskDevice::smart is set
// only if the text has the device's own verdict (`smart_status.passed`).
DiskDevice parseSmartctl(const std::string& text);

}  // namespace cairn::osd
