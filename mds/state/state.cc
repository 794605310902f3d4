#include "mds/state/state.h"

#include <algorithm>

#include "mds/state/keys.h"

namespace cairn::mds {

Result<void> State::load() {
  auto stored = txn.get(keys::counters());
  TRY(stored);
  if (!*stored) {
    // Do not mistake an unrelated database, or one that lost its counters, for a new one.
    bool empty = true;
    TRY(txn.scan("", "", [&](std::string_view, std::string_view) { return empty = false; }));
    if (!empty)
      return fail(Errc::kCorrupt, "the database has no counters record; restore it from a copy");
    return {};
  }
  auto decoded = decodeCounters(keys::counters(), **stored);
  TRY(decoded);
  counters = *decoded;
  TRY(loadSnapshots());
  TRY(loadSessions());
  TRY(trail.load());
  TRY(quotas.load());
  TRY(owners.load());
  TRY(trash.load());
  TRY(loadMap());
  if (counters.old) placeOld();
  TRY(eachRecord(txn, std::string(1, keys::kOrphan),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto holders = decodeOrphan(key, value);
                   TRY(holders);
                   const InodeId ino(keys::be64(key, 1));
                   orphans[ino] = std::move(*holders);
                   auto orphan = inode(ino);
                   TRY(orphan);
                   if (*orphan && !(*orphan)->condemned.empty()) condemned.insert(ino);
                   return {};
                 }));
  return eachRecord(txn, std::string(1, keys::kPoolUse),
                    [&](std::string_view key, std::string_view value) -> Result<void> {
                      auto use = decodePoolUse(key, value);
                      TRY(use);
                      poolUse[PoolId(keys::be32(key, 1))] = *use;
                      return {};
                    });
}

Result<void> State::loadSnapshots() {
  TRY(eachRecord(txn, keys::schedules(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto schedule = decodeSchedule(key, value);
                   TRY(schedule);
                   schedules[InodeId(keys::be64(key, 2))] = std::move(*schedule);
                   return {};
                 }));
  auto filled = txn.get(keys::parentsFilled());
  TRY(filled);
  parentsFilled = filled->has_value();
  auto header = txn.get(keys::snapshotHeader());
  TRY(header);
  if (!*header) return {};
  auto last = decodeNumber(keys::snapshotHeader(), **header);
  TRY(last);
  snapshots.last = *last;
  return eachRecord(txn, keys::snapshots(),
                    [&](std::string_view key, std::string_view value) -> Result<void> {
                      auto snapshot = decodeSnapshot(key, value);
                      TRY(snapshot);
                      snapshots.put(std::move(*snapshot));
                      return {};
                    });
}

Result<void> State::loadSessions() {
  TRY(eachRecord(txn, std::string(1, keys::kSession),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto info = decodeSession(key, value);
                   TRY(info);
                   sessions[info->id].info = *info;
                   return {};
                 }));
  TRY(eachRecord(txn, std::string(1, keys::kReply),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto reply = decodeReply(key, value);
                   TRY(reply);
                   auto it = sessions.find(SessionId(keys::be64(key, 1)));
                   if (it == sessions.end())
                     return fail(Errc::kCorrupt,
                                 "record " + keys::text(key) + " belongs to no session");
                   Session& s = it->second;
                   s.remembered.insert(keys::be64(key, 9));
                   s.ackedBelow = std::max(s.ackedBelow, reply->ackedBelow);
                   for (auto [from, to] : reply->answered.intervals()) s.answered.add(from, to);
                   return {};
                 }));
  for (auto& [id, session] : sessions) session.answered.remove(0, session.ackedBelow);
  return {};
}

Result<void> State::loadMap() {
  auto header = txn.get(keys::mapHeader());
  TRY(header);
  if (!*header) return {};
  auto h = decodeMapHeader(keys::mapHeader(), **header);
  TRY(h);
  ClusterMap& map = cluster.map;
  map.epoch = h->epoch;
  map.cluster = h->cluster;
  map.poolsEnd = PoolId(counters.nextPool);
  auto fence = txn.get(keys::mapFence());
  TRY(fence);
  if (*fence) {
    auto f = decodeFence(keys::mapFence(), **fence);
    TRY(f);
    map.fence = std::move(f->fence);
    cluster.fenceEpoch = f->epoch;
  }
  auto pause = txn.get(keys::mapPause());
  TRY(pause);
  if (*pause) TRY(decodePause(keys::mapPause(), **pause));
  map.rebalancePaused = pause->has_value();
  auto lost = txn.get(keys::mapLost());
  TRY(lost);
  cluster.mapLost = lost->has_value();
  std::string prefix = keys::mapHeader();
  auto under = [&](char kind) {
    prefix.back() = kind;
    return std::string_view(prefix);
  };
  TRY(eachRecord(
      txn, under('a'), [&](std::string_view key, std::string_view value) -> Result<void> {
        auto away = decodeAway(key, value);
        TRY(away);
        cluster.away[{PoolId(keys::be32(key, 2)), PgIndex(keys::be32(key, 6))}] = std::move(*away);
        return {};
      }));
  TRY(eachRecord(txn, under('k'),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto client = decodeClientKey(key, value);
                   TRY(client);
                   map.keys.all[client->id] = *client;
                   return {};
                 }));
  TRY(eachRecord(txn, under('o'),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto osd = decodeOsd(key, value);
                   TRY(osd);
                   map.osds[osd->id] = *osd;
                   return {};
                 }));
  TRY(eachRecord(txn, under('p'),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto record = decodePool(key, value);
                   TRY(record);
                   record->pool.pgs.resize(record->pgCount);
                   if (record->autoDomain) cluster.autoDomain.insert(record->pool.id);
                   map.pools[record->pool.id] = std::move(record->pool);
                   return {};
                 }));
  TRY(eachRecord(
      txn, under('t'), [&](std::string_view key, std::string_view value) -> Result<void> {
        auto targets = decodeTargets(key, value);
        TRY(targets);
        const PoolId id(keys::be32(key, 2));
        if (const Pool* pool = map.pool(id); pool == nullptr || pool->pgs.size() != targets->size())
          return fail(Errc::kCorrupt, "record " + keys::text(key) + " fits no pool");
        cluster.targets[id] = std::move(*targets);
        return {};
      }));
  if (cluster.targets.size() != map.pools.size() && !counters.old)
    return fail(Errc::kCorrupt, "a pool has no record of the target OSDs of its groups");
  return eachRecord(
      txn, under('g'), [&](std::string_view key, std::string_view value) -> Result<void> {
        auto group = decodeGroup(key, value);
        TRY(group);
        auto pool = map.pools.find(PoolId(keys::be32(key, 2)));
        uint32_t index = keys::be32(key, 6);
        if (pool == map.pools.end() || index >= pool->second.pgs.size())
          return fail(Errc::kCorrupt, "record " + keys::text(key) + " belongs to no pool");
        pool->second.pgs[index] = std::move(*group);
        return {};
      });
}

// Format 3 stores no targets, so derive them from each group's current and joining members.
void State::placeOld() {
  for (const auto& [id, pool] : cluster.map.pools) {
    Members held;
    Members& targets = cluster.targets[id];
    for (const PlacementGroup& group : pool.pgs) {
      held.push_back(group.osds);
      std::vector<OsdId>& members = targets.emplace_back(group.osds);
      auto add = [&members](OsdId osd) {
        if (std::ranges::find(members, osd) == members.end()) members.push_back(osd);
      };
      std::ranges::for_each(group.complete, add);
      std::ranges::for_each(group.joining, add);
      for (const auto& [osd, shard] : group.shards) add(osd);
    }
    correct(cluster.map, pool, held, targets);
  }
}

Result<std::optional<Inode>> State::inode(InodeId ino) {
  const std::string key = keys::inode(ino);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return std::optional<Inode>();
  auto inode = decodeInode(key, **value);
  TRY(inode);
  return std::optional<Inode>(std::move(*inode));
}

Result<std::optional<DentryRecord>> State::dentry(InodeId parent, std::string_view name) {
  const std::string key = keys::dentry(parent, cookieOf(name), name);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return std::optional<DentryRecord>();
  auto dentry = decodeDentry(key, **value);
  TRY(dentry);
  return std::optional<DentryRecord>(*dentry);
}

Result<std::optional<ChunkRecord>> State::chunk(InodeId ino, uint32_t index) {
  const std::string key = keys::chunk(ino, index);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return std::optional<ChunkRecord>();
  auto chunk = decodeChunk(key, **value);
  TRY(chunk);
  return std::optional<ChunkRecord>(*chunk);
}

Result<std::optional<XattrRecord>> State::xattr(InodeId ino, std::string_view name) {
  const std::string key = keys::xattr(ino, name);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return std::nullopt;
  return decodeXattr(key, **value);
}

Result<std::optional<ChunkRecord>> State::garbage(uint64_t position) {
  const std::string key = keys::garbage(position);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return std::nullopt;
  return decodeChunk(key, **value);
}

Result<std::vector<std::pair<InodeId, Dentry>>> State::dentriesBehind(InodeId dir, uint64_t cookie,
                                                                      size_t limit) {
  std::vector<std::pair<InodeId, Dentry>> out;
  Result<void> failure;
  auto visit = [&](std::string_view key, std::string_view value) {
    const InodeId in(keys::be64(key, 1));
    const uint64_t at = keys::be64(key, 9);
    if (out.size() >= limit && (in != dir || at != cookie)) return false;
    auto entry = decodeDentry(key, value);
    if (!entry) {
      failure = fail(std::move(entry).error());
      return false;
    }
    dir = in;
    cookie = at;
    out.emplace_back(in, Dentry{std::string(key.substr(17)), entry->ino, entry->type, at});
    return true;
  };
  TRY(txn.scan(std::string(1, keys::kDentry), keys::dentriesFrom(dir, cookie + 1), visit));
  TRY(failure);
  return out;
}

Result<std::vector<Chunk>> State::chunkRecords(InodeId ino, uint32_t from, uint32_t to,
                                               size_t limit) {
  std::vector<Chunk> out;
  if (limit == 0 || from >= to) return out;
  Result<void> failure;
  TRY(txn.scan(
      keys::chunks(ino), keys::chunk(ino, from), [&](std::string_view key, std::string_view value) {
        uint32_t index = keys::be32(key, 9);
        if (index >= to) return false;
        auto chunk = decodeChunk(key, value);
        if (!chunk) {
          failure = fail(std::move(chunk).error());
          return false;
        }
        out.push_back(
            {index, chunk->id, chunk->pool, chunk->written, false, chunk->spare, chunk->first});
        return out.size() < limit;
      }));
  TRY(failure);
  return out;
}

Result<IntervalSet> State::foreignChunks() {
  IntervalSet out;
  TRY(eachRecord(txn, keys::foreigners(),
                 [&](std::string_view key, std::string_view value) -> Result<void> {
                   auto end = decodeForeign(key, value);
                   TRY(end);
                   out.add(keys::be64(key, 2), *end);
                   return {};
                 }));
  return out;
}

Result<uint64_t> State::timeline() {
  auto value = txn.get(keys::timeline());
  TRY(value);
  if (!*value) return 0;
  return decodeNumber(keys::timeline(), **value);
}

Result<MapEpoch> State::restoredGroupsEpoch() {
  auto value = txn.get(keys::mapLost());
  TRY(value);
  if (!*value) return MapEpoch{};
  return decodeMapLost(keys::mapLost(), **value);
}

Result<uint64_t> State::progressOf(OsdId id) {
  const std::string key = keys::mapProgress(id);
  auto value = txn.get(key);
  TRY(value);
  if (!*value) return 0;
  return decodeNumber(key, **value);
}

Result<std::vector<std::string>> State::xattrNames(InodeId ino, size_t limit) {
  std::vector<std::string> out;
  const std::string prefix = keys::xattrs(ino);
  TRY(txn.scan(prefix, prefix, [&](std::string_view key, std::string_view) {
    out.emplace_back(key.substr(prefix.size()));
    return out.size() < limit;
  }));
  return out;
}

}  // namespace cairn::mds
