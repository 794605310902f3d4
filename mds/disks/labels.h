// The record of the devices that an OSD has last reported (mds/FORMAT.md).
#pragma once

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/cluster/disk_report.h"

namespace cairn::mds {

class Txn;
using DeviceLabels = std::vector<DeviceLabel>;

Result<DeviceLabels> loadDeviceLabels(Txn& txn, OsdId osd);  // empty if there is no record
void storeDeviceLabels(Txn& txn, OsdId osd, const DeviceLabels& labels);
Result<DeviceLabels> decodeDeviceLabels(std::string_view key, std::string_view value);

}  // namespace cairn::mds
