// The state that operations work on. It consists of:
//   - the records, which are accessed through a transaction;
//   - the in-memory parts (counters, sessions, cluster map), which are loaded when the database is
//     opened.
// One thread; owned by the state machine.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "mds/audit/trail.h"
#include "mds/quota/owner_table.h"
#include "mds/quota/table.h"
#include "mds/state/records.h"
#include "mds/state/txn.h"
#include "mds/trash/table.h"

namespace cairn::mds {

// A session numbers its mutations. When the session has received the reply to a mutation, it
// *acknowledges* that mutation's sequence number. The MDS stores each reply until the number is
// acknowledged.
struct Session {
  SessionInfo info;
  uint64_t ackedBelow = 1;        // all lower sequence numbers are acknowledged
  IntervalSet answered;           // acknowledged numbers above `ackedBelow`
  std::set<uint64_t> remembered;  // unacknowledged numbers with a stored reply
};

struct ClusterState {
  ClusterMap map;
  // The pools whose failure domain (host or OSD) the MDS still adapts as OSDs register. The domain
  // becomes final once the pool's groups may hold data (mds/ops/groups.cc).
  std::set<PoolId> autoDomain;
  MapEpoch fenceEpoch;  // the epoch of the last change of map.fence
  // True if the map comes from an old copy of the metadata, and OSDs hold newer maps
  // (mds/server/map_search.h).
  bool mapLost = false;
  // The *targets* of each pool's groups: the OSDs that each group should be on
  // (mds/cluster/targets.h). Includes groups that have no member list yet.
  std::map<PoolId, Members> targets;
  // For each group, the OSDs that have left PlacementGroup::osds but keep their data
  // (mds/ops/groups.h). A group without such OSDs has no entry.
  std::map<std::pair<PoolId, PgIndex>, std::vector<OsdId>> away;
};

// All snapshots. A removed snapshot stays here until the records saved for it are purged.
struct Snapshots {
  uint64_t last = 0;  // number of the last snapshot taken
  // The mtime of every `.snap`. It is not stored: each start of a leader sets it.
  int64_t changedNs = 0;
  std::map<uint64_t, Snapshot> all;
  std::set<std::pair<InodeId, uint64_t>> bySource, byHome;

  void put(Snapshot s) {
    bySource.emplace(s.source, s.number);
    byHome.emplace(s.home(), s.number);
    all[s.number] = std::move(s);
  }
  void erase(uint64_t number) {
    bySource.erase({all.at(number).source, number});
    byHome.erase({all.at(number).home(), number});
    all.erase(number);
  }
  // True if `dir`/.snap shows a snapshot that was taken of `dir` itself or of a single file in
  // `dir`. Snapshots of the directories above `dir` do not count, nor do removed snapshots.
  [[nodiscard]] bool shownOf(InodeId dir) const;
  // The newest snapshot with a number below `below`; 0: none.
  [[nodiscard]] uint64_t newest(uint64_t below = UINT64_MAX) const;
  // Like newest(), but considers only the snapshots of `source`.
  [[nodiscard]] uint64_t newestOf(InodeId source, uint64_t below = UINT64_MAX) const;
  // Snapshot `number` holds only chunks with ids below this bound. Returns 0 if `number` is 0.
  [[nodiscard]] uint64_t bound(uint64_t number) const {
    return number == 0 ? 0 : all.at(number).bound;
  }
};

struct State {
  State(Kv& kv, size_t cacheBytes, uint64_t (*cookie)(std::string_view))
      : txn(kv, cacheBytes), cookieOf(cookie) {}

  Txn txn;
  uint64_t (*cookieOf)(std::string_view name);
  Counters counters;
  std::map<SessionId, Session> sessions;
  ClusterState cluster;
  std::map<PoolId, PoolUse> poolUse;
  // An inode is an *orphan* in two cases:
  //   - It is unlinked but not yet freed.
  //   - It has condemned chunks (see `condemned`).
  // The background command `purge` frees such inodes and chunks in steps. This map gives each
  // orphan's *holders*: the sessions that may still have the unlinked inode open. The inode is
  // freed only when it has no holders. The map is a copy of the database's orphan records. The copy
  // exists because the MDS lists the orphans often. A scan in LevelDB would be slow, because freed
  // orphans leave tombstones.
  std::map<InodeId, std::vector<SessionId>> orphans;
  // The orphans that have *condemned* chunks: chunks that are cut off the file but not yet freed.
  std::set<InodeId> condemned;
  AuditTrail trail{*this};
  QuotaTable quotas{txn};
  OwnerTable owners{txn};
  TrashTable trash{*this};
  Snapshots snapshots;
  bool parentsFilled = false;             // see StateMachine::parentsFilled()
  std::map<InodeId, Schedule> schedules;  // by directory

  [[nodiscard]] bool bootstrapped() const { return static_cast<bool>(cluster.map.cluster); }

  // Loads the in-memory parts from the database.
  Result<void> load();

  // Each of these five reads one record, and returns nullopt if the record does not exist.
  Result<std::optional<Inode>> inode(InodeId ino);
  Result<std::optional<DentryRecord>> dentry(InodeId parent, std::string_view name);
  Result<std::optional<ChunkRecord>> chunk(InodeId ino, uint32_t index);
  Result<std::optional<XattrRecord>> xattr(InodeId ino, std::string_view name);
  Result<std::optional<ChunkRecord>> garbage(uint64_t position);
  // Scans the entries of all directories in the order of (directory, cookie), starting after
  // (`dir`, `cookie`). Returns each entry with its directory. Stops after `limit` entries, but adds
  // any further entries that have the same directory and cookie as the last entry. (A *cookie* is a
  // name's position in its directory. It is a hash, so several names can have the same cookie.)
  Result<std::vector<std::pair<InodeId, Dentry>>> dentriesBehind(InodeId dir, uint64_t cookie,
                                                                 size_t limit);
  // Chunk records of `ino` with an index in [from, to), at most `limit`, condemned ones included.
  Result<std::vector<Chunk>> chunkRecords(InodeId ino, uint32_t from, uint32_t to, size_t limit);
  // Returns the gaps in the chunk ids. Every start of the MDS, including the one after a restore,
  // moves Counters::nextChunk forward to a value derived from the clock (mds/ops/started.cc). The
  // skipped ids form a gap: this database never allocated them. If the database was restored from
  // an old copy, OSDs may still hold chunks with such ids, written after that copy was made.
  Result<IntervalSet> foreignChunks();
  Result<uint64_t> progressOf(OsdId id);  // see StateMachine::progressOf()
  Result<uint64_t> timeline();            // see mds/ops/new_timeline.cc; 0 before the first restore
  Result<MapEpoch> restoredGroupsEpoch();  // see StateMachine::restoredGroupsEpoch()
  Result<std::vector<std::string>> xattrNames(InodeId ino, size_t limit);

  // ---- changes.cc ----
  // The put and erase methods change only the transaction. If the command fails, their changes are
  // rolled back.
  void putDentry(InodeId dir, std::string_view name, const DentryRecord& entry);
  void eraseDentry(InodeId dir, std::string_view name);
  void putChunk(InodeId ino, uint32_t index, const ChunkRecord& record);
  void eraseChunk(InodeId ino, uint32_t index);
  void putXattr(InodeId ino, std::string_view name, std::string_view value);
  void eraseXattr(InodeId ino, std::string_view name);
  void putGarbage(uint64_t position, ChunkId id, PoolId pool);
  void eraseGarbage(uint64_t position);
  void putForeignChunks(uint64_t from, uint64_t to);
  void putProgress(OsdId id, uint64_t progress);
  void putTimeline(uint64_t timeline);
  // The methods from here to setCluster() also change the in-memory parts, which cannot be rolled
  // back. Only OpContext::finish() may call these methods.
  std::function<void(const Inode&)> inodeObserver;  // see StateMachine::observeInodes()
  void setInode(const Inode& record);
  void dropInode(InodeId ino);
  void setOrphan(InodeId ino, std::vector<SessionId> holders);
  void dropOrphan(InodeId ino);
  void setPoolUse(PoolId pool, const PoolUse& use);
  void setSession(const SessionInfo& info);
  void dropSession(SessionId id);
  void setSnapshot(Snapshot snapshot);
  void dropSnapshot(uint64_t number);
  void setSchedule(InodeId dir, Schedule schedule);
  void dropSchedule(InodeId dir);
  void setParentsFilled();
  void markDentriesEnd();
  void setCluster(ClusterState next);

  // ---- versions.cc: records as seen by snapshots ----
  // Returns the record as snapshot `number` sees it (versions.h). Each saved version of a record is
  // labelled with the number of the newest snapshot that sees that version. The result is the
  // version with the lowest label that is at least `number`. If there is no such version, the
  // result is the live record. If there is no live record either, the result is nullopt.
  // The caller must check the record's field `since`: the number of the newest snapshot at the time
  // the record was written. If `since >= number`, snapshot `number` was taken before that write,
  // and does not contain the record.
  Result<std::optional<std::string>> recordAt(std::string_view key, uint64_t number);
  Result<std::optional<Inode>> inodeAt(InodeId ino, uint64_t number);
  Result<std::optional<DentryRecord>> dentryAt(InodeId dir, std::string_view name, uint64_t number);
  // The entries of `dir` after `cookie`, as snapshot `number` sees them. Stops after `limit`
  // entries, but adds any further entries that have the same cookie as the last entry.
  Result<std::vector<Dentry>> dentriesAt(InodeId dir, uint64_t number, uint64_t cookie,
                                         size_t limit);
  Result<std::vector<std::string>> xattrNamesAt(InodeId ino, uint64_t number);
  Result<std::vector<Chunk>> chunksAt(InodeId ino, uint64_t number, uint32_t from, uint32_t to);
  // The newest snapshot that contains any version of this live inode; 0: none. If the inode's
  // parents cannot be followed up to the root, the result may be too high: it may be the number of
  // a newer snapshot that does not contain the inode.
  Result<uint64_t> newestOf(InodeId ino) { return newestFrom(ino, std::nullopt, 0); }
  // The newest snapshot that is older than snapshot `number` and contains any version of the inode;
  // 0: none. The inode and its parents are read as snapshot `number` sees them, so the inode need
  // not be live. The result may be too high, in the same case as for newestOf().
  Result<uint64_t> newestBefore(InodeId ino, uint64_t number) { return newestFrom(ino, number, 0); }

 private:
  Result<uint64_t> newestFrom(InodeId ino, std::optional<uint64_t> before, uint64_t since);
  Result<uint64_t> seenBefore(InodeId ino, uint64_t seen, uint64_t below);
  Result<void> loadSnapshots();
  Result<void> loadSessions();
  Result<void> loadMap();
  void placeOld();
};

inline constexpr uint32_t kMaxChunkIndex = static_cast<uint32_t>(kMaxFileSize / kChunkSize);

}  // namespace cairn::mds
