// Records the *progress* of stores: a number that an OSD reports with each heartbeat, and that
// grows with each durable change of its store. A store that later registers with less has lost
// changes (osd_register.cc). The cluster map does not change.
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> osdProgress(OpContext& ctx, capnp::List<schema::OsdProgress>::Reader args) {
  for (auto entry : args) {
    const OsdEntry* osd = ctx.cluster().map.osd(OsdId{entry.getId()});
    if (osd == nullptr || osd->incarnation != entry.getIncarnation()) continue;
    ctx.state().putProgress(osd->id, entry.getProgress());
  }
  return {};
}

}  // namespace cairn::mds::ops
