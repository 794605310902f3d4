// Helpers for operations that change pools in the cluster map.
#pragma once

#include <algorithm>

#include "mds/ops/context.h"
#include "mds/ops/groups.h"

namespace cairn::mds::ops {

// Sets how many members of a group must be in sync for writes. `minSize` must lie in
// [pool.needed(), pool.width()], or be 0 for the pool's default. Errors: kInvalid otherwise.
inline Result<void> setMinSize(Pool& pool, uint16_t minSize) {
  const size_t least = pool.needed();
  if (minSize != 0 && (minSize < least || minSize > pool.width()))
    return fail(Errc::kInvalid, "the min-size of a pool with redundancy " + pool.redundancy() +
                                    " must be from " + std::to_string(least) + " to " +
                                    std::to_string(pool.width()));
  pool.minSize = minSize != 0 ? minSize : pool.usualMinSize();
  return {};
}

// Errors: kInvalid if this release does not know the method.
inline Result<void> setCompression(Pool& pool, uint8_t value) {
  const std::optional<Compression> method = compressionOf(value);
  if (!method) return fail(Errc::kInvalid, "unknown compression: use none, lz4 or zstd");
  pool.compression = *method;
  return {};
}

// False if the command was logged by an older MDS that ignored the fields perDomain and
// primaryDomain. A replay of that command must ignore them too.
inline bool knowsPerDomain(const OpContext& ctx) {
  return ctx.command().getRules() >= kPerDomainSinceRules;
}

// Errors: kInvalid if the loss of one failure domain could lose data that has redundancy.
inline Result<void> checkPerDomain(const Pool& pool) {
  if (pool.perDomain == 1) return {};
  if (pool.failureDomain == schema::FailureDomain::OSD)
    return fail(Errc::kInvalid, "per-domain needs the failure domain host or rack");
  if (pool.perDomain <= pool.spare()) return {};
  return fail(Errc::kInvalid, "with redundancy " + pool.redundancy() + " and per-domain " +
                                  std::to_string(pool.perDomain) + ", the loss of one " +
                                  domainKindName(pool.failureDomain) +
                                  " would lose data: give a per-domain of at most " +
                                  std::to_string(std::max<size_t>(pool.spare(), 1)));
}

// Errors: kInvalid if Pool::ssdCopies contradicts another setting.
inline Result<void> checkSsdCopies(const Pool& pool) {
  if (pool.ssdCopies == 0) return {};
  if (pool.erasureCoded())
    return fail(
        Errc::kInvalid,
        "ssd-copies needs a pool with copies; to speed up an erasure code, see cairn-hdd(7)");
  if (pool.ssdCopies >= pool.replicas)
    return fail(Errc::kInvalid, "ssd-copies must be below the pool's number of copies, " +
                                    std::to_string(pool.replicas) +
                                    "; to keep all copies on SSDs, use the class ssd");
  if (!pool.anyClass)
    return fail(Errc::kInvalid,
                "ssd-copies uses both SSDs and hard disks, so the class must be any");
  if (!pool.primaryDomain.empty())
    return fail(Errc::kInvalid,
                "ssd-copies and primary-domain both choose the primaries: use only one of them");
  return {};
}

// An empty `name` ends the preference. Errors: kInvalid, kNotFound (no OSD is in that domain).
inline Result<void> setPrimaryDomain(const ClusterMap& map, Pool& pool, std::string_view name) {
  if (!name.empty() && pool.failureDomain == schema::FailureDomain::OSD)
    return fail(Errc::kInvalid, "primary-domain needs the failure domain host or rack");
  if (!name.empty() && std::ranges::none_of(map.osds, [&](const auto& entry) {
        return pool.acceptsClassOf(entry.second) && entry.second.domain(pool.failureDomain) == name;
      }))
    return fail(Errc::kNotFound, "pool " + pool.name + " has no OSD whose " +
                                     domainKindName(pool.failureDomain) + " is '" +
                                     std::string(name) + "'; `cairn osd ls` shows the names");
  pool.primaryDomain = name;
  return {};
}

// Adds `pool` with `pgCount` groups, in a new epoch. With `autoDomain`, the MDS chooses the pool's
// failure domain to suit the OSDs. Requires: `pool` is validated, and has no id or groups yet.
inline PoolId addPool(OpContext& ctx, Pool pool, bool autoDomain, uint32_t pgCount) {
  ClusterState& cluster = ctx.changeCluster();
  const PoolId id(ctx.counters().nextPool++);
  pool.id = id;
  pool.pgs.resize(pgCount);
  for (auto& group : pool.pgs) group.epoch = MapEpoch(cluster.map.epoch.value + 1);
  if (autoDomain) cluster.autoDomain.insert(id);
  cluster.map.pools[id] = std::move(pool);
  cluster.map.poolsEnd = PoolId(ctx.counters().nextPool);
  newEpoch(ctx, cluster);
  return id;
}

}  // namespace cairn::mds::ops
