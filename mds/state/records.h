// Encodes and decodes the values of the MDS database (mds/FORMAT.md). Every record begins with a
// version byte. A decoder returns kVersion if that version is newer than this program knows. If the
// bytes are invalid, a decoder never guesses: it returns kCorrupt with a message that names the
// key. Pure functions.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "common/base/interval_set.h"
#include "mds/cluster/targets.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

// The counters record, written with every batch of commands.
struct Counters {
  LogIndex applied;
  uint64_t lastRandom = 0;  // see CommandMark
  uint64_t nextInode = 2;   // 1 is the root
  uint64_t nextChunk = 1, nextSession = 1, nextGarbage = 1;
  uint32_t nextOsd = 1, nextPool = 1;
  Counts counts;
  // True once a chunk has been allocated. Until then there is no data to move, so the MDS may
  // replace all members of a placement group at once.
  bool stored = false;
  bool ownerQuotas = false;     // true while a user or a group has a quota
  bool linkDirs = false;        // true once any inode has had Inode::linkDirs
  bool linkDirsFilled = false;  // see StateMachine::linkDirsFilled()
  bool old = false;             // true if the database has format 3 (StateMachine::upgrade)
  bool operator==(const Counters&) const = default;
};

struct DentryRecord {
  InodeId ino;
  uint8_t type = 0;    // DT_*
  uint64_t since = 0;  // the number of the newest snapshot when this record was written
};

struct XattrRecord {
  std::string value;
  uint64_t since = 0;
};

struct ChunkRecord {
  ChunkId id;
  PoolId pool;
  bool written = false;  // for `written`, `spare` and `first`, see Chunk (state_machine.h)
  ChunkId spare = {};
  ChunkId first = {};

  [[nodiscard]] ChunkId birth() const { return first ? first : id; }
};

// `applied` is the stored reply to a mutation. The other two fields record which replies the client
// had acknowledged when this record was written. A reply was acknowledged if its sequence number is
// below `ackedBelow` or in `answered`. To load a session, the MDS combines all ReplyRecords of the
// session: it takes the highest `ackedBelow` and the union of the `answered` sets.
struct ReplyRecord {
  uint64_t ackedBelow = 0;
  IntervalSet answered;
  Applied applied;
};

// References to a pool.
struct PoolUse {
  uint64_t chunks = 0;   // chunks in chunk maps or snapshots, plus spares and lent chunks
  uint64_t inodes = 0;   // inodes whose new chunks or new files go to this pool
  uint64_t garbage = 0;  // chunks in the garbage queue; their space is not yet freed
  bool operator==(const PoolUse&) const = default;
};

struct MapHeader {
  MapEpoch epoch;
  Uuid cluster;
};

struct FenceRecord {
  MapEpoch epoch;  // the epoch of the fence's last change
  Fence fence;
};

// A pool without its groups, which have records of their own.
struct PoolRecord {
  Pool pool;
  // If true, the MDS chooses Pool::failureDomain again as OSDs register. The flag is cleared once
  // the pool's groups may hold data.
  bool autoDomain = false;
  uint32_t pgCount = 0;
};

std::string encodeInode(const Inode& inode);
std::string encodeDentry(const DentryRecord& dentry);
std::string encodeChunk(const ChunkRecord& chunk);  // also for entries of the garbage queue
std::string encodeXattr(std::string_view value, uint64_t since);
std::string encodeSnapshot(const Snapshot& snapshot);
std::string encodeSchedule(const Schedule& schedule);
std::string encodeMark();  // a marker without content
// Encodes a list of database keys. Each key names a *version*: the old contents of a record, saved
// for a snapshot (versions.h). One list covers the versions that one command saved for one
// snapshot.
std::string encodeKept(const std::vector<std::string>& versions);
std::string encodeOrphan(const std::vector<SessionId>& holders);
std::string encodeSession(const SessionInfo& session);
std::string encodeReply(const ReplyRecord& reply);
std::string encodeCounters(const Counters& counters);
std::string encodePoolUse(const PoolUse& use);
std::string encodeMapHeader(const MapHeader& header);
std::string encodeClientKey(const ClientKey& key);
std::string encodeFence(const FenceRecord& fence);
// Encodes the value of a record that serves as a flag: the flag is set while the record exists.
// There are three such flags, each with its own key:
//   - Rebalancing is paused.
//   - Tiering is paused.
//   - The cluster map is older than the maps that the OSDs hold. A restore writes a number instead.
std::string encodePause();
// Encodes a record that holds only one number.
std::string encodeNumber(uint64_t number);
std::string encodeAway(const std::vector<OsdId>& away);
std::string encodeTargets(const Members& targets);
std::string encodeOsd(const OsdEntry& osd);
std::string encodePool(const PoolRecord& pool);
std::string encodeGroup(const PlacementGroup& group);

Result<Inode> decodeInode(std::string_view key, std::string_view value);
Result<DentryRecord> decodeDentry(std::string_view key, std::string_view value);
// Pass `old` = true if the record comes from a database of format 3.
Result<ChunkRecord> decodeChunk(std::string_view key, std::string_view value, bool old = false);
Result<XattrRecord> decodeXattr(std::string_view key, std::string_view value);
Result<Snapshot> decodeSnapshot(std::string_view key, std::string_view value);
Result<Schedule> decodeSchedule(std::string_view key, std::string_view value);
Result<std::vector<std::string>> decodeKept(std::string_view key, std::string_view value);
Result<std::vector<SessionId>> decodeOrphan(std::string_view key, std::string_view value);
Result<SessionInfo> decodeSession(std::string_view key, std::string_view value);
Result<ReplyRecord> decodeReply(std::string_view key, std::string_view value);
Result<Counters> decodeCounters(std::string_view key, std::string_view value);
Result<PoolUse> decodePoolUse(std::string_view key, std::string_view value);
Result<MapHeader> decodeMapHeader(std::string_view key, std::string_view value);
Result<ClientKey> decodeClientKey(std::string_view key, std::string_view value);
Result<FenceRecord> decodeFence(std::string_view key, std::string_view value);
Result<void> decodePause(std::string_view key, std::string_view value);
Result<uint64_t> decodeNumber(std::string_view key, std::string_view value);
// Returns StateMachine::restoredGroupsEpoch().
Result<MapEpoch> decodeMapLost(std::string_view key, std::string_view value);
// Returns the end of a range of skipped chunk ids (State::foreignChunks). The key holds the start.
Result<uint64_t> decodeForeign(std::string_view key, std::string_view value);
Result<std::vector<OsdId>> decodeAway(std::string_view key, std::string_view value);
Result<Members> decodeTargets(std::string_view key, std::string_view value);
Result<OsdEntry> decodeOsd(std::string_view key, std::string_view value);
Result<PoolRecord> decodePool(std::string_view key, std::string_view value);
Result<PlacementGroup> decodeGroup(std::string_view key, std::string_view value);

}  // namespace cairn::mds
