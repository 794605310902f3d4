// An administrator sets an OSD in or out, or sets its weight. An OSD that is out keeps serving
// until its groups have moved. It never comes back in automatically if an administrator put it out.
// Starts one new epoch if anything changed.
//
// Errors: kNotFound (no such OSD).
#include "mds/ops/groups.h"
#include "mds/ops/ops.h"
#include "mds/ops/osds.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {

Result<bool> changeOsd(ClusterMap& map, schema::OsdSet::Reader args) {
  auto it = map.osds.find(OsdId(args.getId()));
  if (it == map.osds.end())
    return fail(Errc::kNotFound, "there is no osd." + std::to_string(args.getId()));
  OsdEntry& osd = it->second;
  const std::string before = encodeOsd(osd);
  if (args.getSetIn()) {
    osd.in = args.getIn();
    osd.autoOut = false;
  }
  if (args.getSetWeight()) {
    osd.fixedWeight = args.getWeight() != 0;
    osd.weight = osd.fixedWeight ? args.getWeight() : weightOf(osd.bytesTotal);
  }
  return encodeOsd(osd) != before;
}

Result<void> osdSet(OpContext& ctx, schema::OsdSet::Reader args) {
  ClusterState& cluster = ctx.changeCluster();
  const auto changed = changeOsd(cluster.map, args);
  TRY(changed);
  if (*changed) newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
