// Reads the output of `smartctl --json` for ATA, NVMe and SCSI devices. Pure.
#pragma once

#include "common/cluster/disk_report.h"

namespace cairn::osd {

// Accepts any text. The result has no name and no age, and no SMART data without a verdict.
DiskDevice parseSmartctl(const std::string& text);

}  // namespace cairn::osd
