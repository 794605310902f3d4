// Changes the number of copies, minSize, class or placement of a pool in use. The data
// follows: new members join, and surplus members leave once the whole target is in sync. Starts one
// new epoch if anything changed. Also sets the compression, which moves no data.
//
// Errors: kNotFound, kInvalid (invalid for this pool, or groups would stop accepting writes),
// kNoSpace (not enough failure domains).
#include <algorithm>
#include <string>

#include "mds/cluster/placement.h"
#include "mds/cluster/seating.h"
#include "mds/ops/limits.h"
#include "mds/ops/ops.h"
#include "mds/ops/pools.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {
namespace {

Result<void> change(Pool& pool, schema::PoolSet::Reader args) {
  if (args.getSetReplicas()) {
    if (pool.erasureCoded())
      return fail(Errc::kInvalid, "pool " + pool.name +
                                      " has an erasure code, which cannot be changed; make a new "
                                      "pool, then: cairn pool migrate " +
                                      pool.name + " NEW");
    if (args.getReplicas() == 0 || args.getReplicas() > kMaxReplicas)
      return fail(Errc::kInvalid,
                  "a pool must have 1 to " + std::to_string(kMaxReplicas) + " copies");
    pool.replicas = args.getReplicas();
  }
  if (args.getSetReplicas() || args.getSetMinSize())
    TRY(setMinSize(pool, args.getSetMinSize() ? args.getMinSize() : 0));
  if (args.getSetCompression()) TRY(setCompression(pool, args.getCompression()));
  if (args.getSetClass()) {
    if (!isKnownClass(args.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");
    pool.deviceClass = args.getDeviceClass();
    pool.anyClass = args.getAnyClass();
    pool.ssdCopies = 0;
  }
  if (args.getSetFailureDomain()) {
    if (args.getFailureDomain() > schema::FailureDomain::RACK)
      return fail(Errc::kInvalid, "unknown failure domain");
    if (pool.failureDomain != args.getFailureDomain()) pool.primaryDomain.clear();
    pool.failureDomain = args.getFailureDomain();
    pool.perDomain = 1;
  }
  return {};
}

Result<void> changePlacement(const ClusterMap& map, Pool& pool, schema::PoolSet::Reader args) {
  if (args.getPerDomain() != 0) pool.perDomain = args.getPerDomain();
  if (args.getSetPrimaryDomain()) TRY(setPrimaryDomain(map, pool, textOf(args.getPrimaryDomain())));
  return checkPerDomain(pool);
}

Result<void> changeSsdCopies(Pool& pool, schema::PoolSet::Reader args) {
  if (args.getSetSsdCopies()) pool.ssdCopies = args.getSsdCopies();
  // Fetching a pool from a bucket costs money, so that needs an explicit class.
  if (pool.ssdCopies != 0 && !args.getSetClass() &&
      pool.deviceClass != schema::DeviceClass::CLOUD) {
    pool.anyClass = true;
    pool.deviceClass = schema::DeviceClass::SSD;
  }
  return checkSsdCopies(pool);
}

Result<void> checkPoolFits(const ClusterMap& map, const Pool& pool) {
  if (possibleWidth(map, pool) < pool.width())
    return fail(Errc::kNoSpace,
                "the changed pool " + shortageText(map, pool) + perDomainHint(map, pool));
  if (!classesFit(map, pool))
    return fail(Errc::kNoSpace, "the changed pool " + classShortageText(pool));
  return {};
}

}  // namespace

Result<void> poolSet(OpContext& ctx, schema::PoolSet::Reader args) {
  const auto name = textOf(args.getName());
  const Pool* found = ctx.cluster().map.poolByName(name);
  if (found == nullptr)
    return fail(Errc::kNotFound, "there is no pool '" + std::string(name) + "'");
  const Pool before = *found;
  ClusterState& cluster = ctx.changeCluster();
  Pool& pool = cluster.map.pools.at(before.id);
  TRY(change(pool, args));
  const bool newRules = knowsPerDomain(ctx);
  if (newRules) TRY(changePlacement(cluster.map, pool, args));
  if (ctx.command().getRules() >= kHybridSinceRules) TRY(changeSsdCopies(pool, args));
  const bool setsDomains = args.getSetFailureDomain() || (newRules && args.getPerDomain() != 0);
  const bool fixed =
      (setsDomains || !pool.primaryDomain.empty()) && cluster.autoDomain.erase(pool.id) != 0;
  auto encoded = [](const Pool& p) { return encodePool({p, false, 0}); };
  if (!fixed && encoded(pool) == encoded(before)) return {};

  // A lower minSize lets a pool serve while a failure domain is missing.
  const bool needsRoom = args.getSetReplicas() || (args.getSetMinSize() && !newRules) ||
                         args.getSetClass() || setsDomains ||
                         (pool.ssdCopies != 0 && args.getSetSsdCopies());
  const bool placed = std::ranges::any_of(pool.pgs, [](const auto& g) { return !g.osds.empty(); });
  if (placed && needsRoom) TRY(checkPoolFits(cluster.map, pool));
  const auto stopped = std::ranges::count_if(pool.pgs, [&](const auto& g) {
    return g.inSync() >= before.minSize && g.inSync() < pool.minSize;
  });
  if (placed && stopped > 0)
    return fail(Errc::kInvalid,
                "a min-size of " + std::to_string(pool.minSize) + " would stop writes to " +
                    std::to_string(stopped) +
                    " placement groups, which have fewer members in sync: change the pool in "
                    "steps, with a min-size of at most the number of members in sync");
  newEpoch(ctx, cluster);
  return {};
}

}  // namespace cairn::mds::ops
