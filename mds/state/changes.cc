// The changes that operations make to records: state.h.
#include <utility>

#include "mds/state/keys.h"
#include "mds/state/state.h"

namespace cairn::mds {

void State::putDentry(InodeId dir, std::string_view name, const DentryRecord& entry) {
  txn.put(keys::dentry(dir, cookieOf(name), name), encodeDentry(entry));
}

void State::eraseDentry(InodeId dir, std::string_view name) {
  txn.del(keys::dentry(dir, cookieOf(name), name));
}

void State::putChunk(InodeId ino, uint32_t index, const ChunkRecord& record) {
  txn.put(keys::chunk(ino, index), encodeChunk(record));
}

void State::eraseChunk(InodeId ino, uint32_t index) {
  txn.del(keys::chunk(ino, index));
}

void State::putXattr(InodeId ino, std::string_view name, std::string_view value) {
  txn.put(keys::xattr(ino, name), encodeXattr(value, snapshots.last));
}

void State::eraseXattr(InodeId ino, std::string_view name) {
  txn.del(keys::xattr(ino, name));
}

void State::putGarbage(uint64_t position, ChunkId id, PoolId pool) {
  txn.put(keys::garbage(position), encodeChunk({id, pool}));
}

void State::eraseGarbage(uint64_t position) {
  txn.del(keys::garbage(position));
}

void State::putForeignChunks(uint64_t from, uint64_t to) {
  txn.put(keys::foreign(from), encodeNumber(to));
}

void State::putTimeline(uint64_t timeline) {
  txn.put(keys::timeline(), encodeNumber(timeline));
}

void State::putProgress(OsdId id, uint64_t progress) {
  txn.put(keys::mapProgress(id), encodeNumber(progress));
}

// ---- Records that are in memory too ----

void State::setInode(const Inode& record) {
  txn.put(keys::inode(record.ino), encodeInode(record));
  if (record.condemned.empty())
    condemned.erase(record.ino);
  else
    condemned.insert(record.ino);
}

void State::dropInode(InodeId ino) {
  txn.del(keys::inode(ino));
  condemned.erase(ino);
}

void State::setOrphan(InodeId ino, std::vector<SessionId> holders) {
  txn.put(keys::orphan(ino), encodeOrphan(holders));
  orphans[ino] = std::move(holders);
}

void State::dropOrphan(InodeId ino) {
  if (orphans.erase(ino) != 0) txn.del(keys::orphan(ino));
}

void State::setPoolUse(PoolId pool, const PoolUse& use) {
  if (std::exchange(poolUse[pool], use) != use) txn.put(keys::poolUse(pool), encodePoolUse(use));
}

void State::setSession(const SessionInfo& info) {
  txn.put(keys::session(info.id), encodeSession(info));
  sessions[info.id].info = info;
}

void State::dropSession(SessionId id) {
  for (uint64_t seq : sessions[id].remembered) txn.del(keys::reply(id, seq));
  txn.del(keys::session(id));
  sessions.erase(id);
}

void State::setSnapshot(Snapshot snapshot) {
  txn.put(keys::snapshot(snapshot.number), encodeSnapshot(snapshot));
  if (snapshot.number > snapshots.last) {
    snapshots.last = snapshot.number;
    txn.put(keys::snapshotHeader(), encodeNumber(snapshots.last));
  }
  snapshots.put(std::move(snapshot));
}

void State::dropSnapshot(uint64_t number) {
  txn.del(keys::snapshot(number));
  snapshots.erase(number);
}

void State::setSchedule(InodeId dir, Schedule schedule) {
  txn.put(keys::schedule(dir), encodeSchedule(schedule));
  schedules[dir] = std::move(schedule);
}

void State::dropSchedule(InodeId dir) {
  txn.del(keys::schedule(dir));
  schedules.erase(dir);
}

void State::setParentsFilled() {
  txn.put(keys::parentsFilled(), encodeMark());
  parentsFilled = true;
}

// LevelDB's iterator steps over deleted keys until it finds a live one. Without this key, listing
// the newest directories would step over every deleted record of the garbage queue.
void State::markDentriesEnd() {
  txn.put(std::string(1, keys::kDentriesEnd), encodeMark());
}

// Writes the records that differ, so that an epoch costs what it changed.
void State::setCluster(ClusterState next) {
  const ClusterMap& before = cluster.map;
  const ClusterMap& after = next.map;
  txn.put(keys::mapHeader(), encodeMapHeader({after.epoch, after.cluster}));
  if (next.fenceEpoch != cluster.fenceEpoch)
    txn.put(keys::mapFence(), encodeFence({next.fenceEpoch, after.fence}));
  if (after.rebalancePaused && !before.rebalancePaused)
    txn.put(keys::mapPause(), encodePause());
  else if (before.rebalancePaused && !after.rebalancePaused)
    txn.del(keys::mapPause());
  if (next.mapLost && !cluster.mapLost)
    txn.put(keys::mapLost(), encodePause());
  else if (cluster.mapLost && !next.mapLost)
    txn.del(keys::mapLost());
  for (const auto& [id, key] : after.keys.all)
    if (const ClientKey* old = before.keys.find(id); old == nullptr || *old != key)
      txn.put(keys::mapClientKey(id.value), encodeClientKey(key));
  for (const auto& [id, key] : before.keys.all)
    if (!after.keys.all.contains(id)) txn.del(keys::mapClientKey(id.value));
  for (const auto& [id, targets] : next.targets) {
    auto old = cluster.targets.find(id);
    if (old == cluster.targets.end() || old->second != targets)
      txn.put(keys::mapTargets(id), encodeTargets(targets));
  }
  for (const auto& [group, away] : next.away) {
    auto old = cluster.away.find(group);
    if (old == cluster.away.end() || old->second != away)
      txn.put(keys::mapAway(group.first, group.second), encodeAway(away));
  }
  for (const auto& [group, away] : cluster.away)
    if (!next.away.contains(group)) txn.del(keys::mapAway(group.first, group.second));
  for (const auto& [id, osd] : after.osds) {
    const auto* old = before.osd(id);
    auto record = encodeOsd(osd);
    if (old == nullptr || encodeOsd(*old) != record) txn.put(keys::mapOsd(id), std::move(record));
  }
  auto encoded = [](const ClusterState& of, const Pool& pool) {
    PoolRecord record;
    record.pool = pool;
    record.pool.pgs.clear();
    record.autoDomain = of.autoDomain.contains(pool.id);
    record.pgCount = static_cast<uint32_t>(pool.pgs.size());
    return encodePool(record);
  };
  for (const auto& [id, pool] : after.pools) {
    const auto* old = before.pool(id);
    auto record = encoded(next, pool);
    if (old == nullptr || encoded(cluster, *old) != record)
      txn.put(keys::mapPool(id), std::move(record));
    for (uint32_t pg = 0; pg < pool.pgs.size(); ++pg) {
      const auto& group = pool.pgs[pg];
      if (old == nullptr || !(old->pgs[pg] == group))
        txn.put(keys::mapGroup(id, PgIndex(pg)), encodeGroup(group));
    }
  }
  for (const auto& [id, osd] : before.osds) {
    if (after.osd(id) != nullptr) continue;
    txn.del(keys::mapOsd(id));
    txn.del(keys::mapProgress(id));
    txn.del(keys::mapDevices(id));
  }
  for (const auto& [id, pool] : before.pools) {
    if (after.pool(id) != nullptr) continue;
    txn.del(keys::mapPool(id));
    txn.del(keys::mapTargets(id));
    for (uint32_t pg = 0; pg < pool.pgs.size(); ++pg) txn.del(keys::mapGroup(id, PgIndex(pg)));
    txn.del(keys::poolUse(id));
    poolUse.erase(id);
  }
  cluster = std::move(next);
}

}  // namespace cairn::mds
