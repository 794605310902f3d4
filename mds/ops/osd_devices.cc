// Records the devices of an OSD, so that its disk can be found when the OSD is down. The cluster
// map does not change.
#include "mds/disks/labels.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> osdDevices(OpContext& ctx, schema::OsdDevices::Reader args) {
  const OsdId id(args.getOsd());
  if (ctx.cluster().map.osd(id) == nullptr) return {};
  DeviceLabels labels;
  for (auto d : args.getDevices()) labels.push_back({d.getName(), d.getModel(), d.getSerial()});
  storeDeviceLabels(ctx.state().txn, id, labels);
  return {};
}

}  // namespace cairn::mds::ops
