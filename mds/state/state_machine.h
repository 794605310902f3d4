// The deterministic state machine that applies the commands of the log. It holds the namespace, the
// chunk maps, orphans, garbage, sessions and the cluster map. The same commands applied to the same
// state give the same state and the same answers, on every metadata server and in simulation.
// mds/FORMAT.md describes the keys and values. One reactor thread; apply() and queries never wait.
//
// Invariants (checked by StateMachine::verify and by the model tests)
//   - A file's nlink is the number of its dentries. A directory's nlink is 2 + subdirectories, and
//     its size is the number of its entries.
//   - Every inode but the root has a dentry, is an orphan, or has a name in the trash. Every dentry
//     refers to an inode.
//   - Every chunk id is in at most one of three places: an inode's chunk map, the chunks kept by
//     snapshots, or the garbage queue. An id never returns from the snapshots to a chunk map, and
//     never moves from the garbage queue to another place. Ids are never reused.
//     Lent and leaked chunks are in none of the three places. A *lent* chunk is the target of an
//     unfinished move between pools (mds/tiering). A *leaked* chunk is stored on OSDs although no
//     record references it. When the MDS finds such a chunk, it queues the chunk as garbage
//     (mds/ops/chunks_leaked.cc).
//   - applied() grows by one for each command, in the same atomic batch as the command's effects.
//     Replaying a command whose index is at or below applied() changes nothing.
//   - A session gives each mutation a sequence number, `seq`. Each mutation is executed at most
//     once, and a retry gets the stored reply. After the session has acknowledged that reply, a
//     retry gets kInvalid.
//   - The map's fence covers every expired session and no live one. fenceEpoch() is the epoch of
//     the fence's last change.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/base/ids.h"
#include "common/base/interval_set.h"
#include "common/base/result.h"
#include "common/cluster/cluster_map.h"
#include "common/kv/kv.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/message.h"
#include "mds/disks/labels.h"
#include "mds/history/records.h"
#include "mds/settings/stored.h"
#include "mds/state/changed_directories.h"
#include "mds/state/command_mark.h"
#include "mds/state/inode.h"

namespace cairn::mds {

class AuditTrail;

// The version of the set of commands. Increase it with each new kind or field of a command. Members
// of an MDS group refuse each other if their versions differ, and apply() refuses a command of a
// higher version. A new release must not change the result of an existing command, because it
// replays older releases' commands: after a crash, to catch up with a group, and in a restore.
inline constexpr uint32_t kCommandRules = 38;

struct Dentry {
  std::string name;
  InodeId ino;
  uint8_t type = 0;     // DT_*
  uint64_t cookie = 0;  // position in the directory; see mds/FORMAT.md
};

struct Chunk {
  uint32_t index = 0;
  ChunkId id;
  PoolId pool;
  // True if the chunk holds data. If `written` is true and no OSD has the chunk, data has been
  // lost. If `written` is false, it is normal that no OSD has the chunk, because chunks are
  // allocated before the client writes to them.
  bool written = false;
  bool frozen = false;  // true if a snapshot holds the chunk
  ChunkId spare = {};   // writable copy that will replace the chunk (mds/ops/commit_write.cc)
  ChunkId first = {};   // the chunk's id before its first move to another pool; 0 if never moved

  // The chunk's id before any move between pools. A snapshot of the file holds the chunk if this id
  // is below Snapshot::bound.
  [[nodiscard]] ChunkId birth() const { return first ? first : id; }
};

// A chunk of some file.
struct FileChunk {
  InodeId ino;
  Chunk chunk;
  // If only snapshots hold the chunk, this is Snapshot::view of the newest of those snapshots
  // (versions.h). Otherwise it is 0.
  uint32_t view = 0;
};

struct Garbage {
  uint64_t id = 0;  // position in the queue
  ChunkId chunk;
  PoolId pool;
};

// A directory tree, or one file, as it was at one moment. Numbers begin at 1.
struct Snapshot {
  uint64_t number = 0;
  InodeId source;
  uint32_t view = 0;  // the upper bits of all inode numbers in this snapshot (versions.h)
  int64_t timeNs = 0;
  uint64_t bound = 0;      // all chunk ids allocated before the snapshot are below this
  bool removed = false;    // true once removed; the records saved for it remain until purged
  bool scheduled = false;  // true if taken by the directory's schedule, which removes it later
  std::string name;
  // For a snapshot of one file: the file's directory and name when the snapshot was taken.
  InodeId fileDir = {};
  std::string file = {};
  int64_t lockedUntilNs = 0;  // it cannot be removed before this time; 0: no lock

  [[nodiscard]] bool lockedAt(int64_t ns) const { return lockedUntilNs != 0 && ns < lockedUntilNs; }
  [[nodiscard]] bool isOfFile() const { return !file.empty(); }
  // The directory in whose `.snap` the snapshot is created and removed.
  [[nodiscard]] InodeId home() const { return isOfFile() ? fileDir : source; }
  // True if the snapshot has the name `as` in the `.snap` directory of `dir`. Even a snapshot of
  // one file appears in `.snap` as a directory; the file is an entry of that directory.
  [[nodiscard]] bool isAt(InodeId dir, std::string_view as) const {
    return !removed && home() == dir && name == as;
  }
};

// Automatic snapshots of one directory.
struct Schedule {
  uint32_t everySec = 0;
  std::string keep;      // which snapshots to keep, like "24h7d4w" (mds/server/retention.h)
  int64_t lastNs = 0;    // when the last snapshot was taken
  uint32_t lockSec = 0;  // each new snapshot is locked for this time
  bool operator==(const Schedule&) const = default;
};

struct SessionInfo {
  SessionId id;
  std::string addr, mount, host;
  uint32_t pid = 0;
  KeyId key = {};  // the client key that opened the session; 0: none
  // The session's batches may create the inodes in [reservedFrom, reservedTo).
  InodeId reservedFrom = {}, reservedTo = {};

  [[nodiscard]] bool batches() const { return static_cast<bool>(reservedTo); }
  [[nodiscard]] bool reserves(InodeId ino) const { return reservedFrom <= ino && ino < reservedTo; }
};

// An inode that the `purge` command has yet to free, in whole or in part. There are two cases:
//   - The inode is unlinked. It is purged once it has no *holders*: sessions that may have it open.
//   - A truncation removed more chunks than one command frees. The remaining chunks are
//     *condemned*. They can be purged even while the file is open. As long as such an inode is
//     linked, `holders` is empty.
struct Orphan {
  InodeId ino;
  std::vector<SessionId> holders;  // an unlinked inode is purged once this is empty
  bool condemned = false;          // true if truncations left condemned chunks to purge
};

// The result of one command: an error, or the serialized MdsReply (one flat Cap'n Proto segment).
struct Applied {
  Errc code = Errc::kOk;
  std::string detail;
  std::string reply;  // empty = MdsReply.none
};

struct Counts {
  uint64_t inodes = 0, chunks = 0, garbage = 0;
  bool operator==(const Counts&) const = default;
};

struct StateOptions {
  size_t cacheBytes = 64u << 20;  // size of the inode and dentry cache in front of the database
  // Changes stay in memory until they total this many bytes. Successive commands often rewrite the
  // same record (counters, a directory, a session's reply); the database gets only its last value.
  size_t batchBytes = 0;
  // Computes the position of a name in its directory. Tests supply a weak hash so that names
  // collide. A database must always be opened with the same function. If null, nameCookie() is used
  // (mds/state/keys.h).
  uint64_t (*cookieOf)(std::string_view name) = nullptr;
};

class ExpiryRules;
class WormRecords;
class OwnerTable;
class QuotaTable;
class TierRecords;
class ReadOnlyRecords;
class TrashTable;

class StateMachine {
 public:
  virtual ~StateMachine() = default;
  // Opens the database at `path`. If `create` is set, a missing database is created. Errors:
  // kVersion if the format is newer than this program knows; kCorrupt if the database is damaged.
  static Result<std::unique_ptr<StateMachine>> open(Env& env, const std::string& path,
                                                    size_t cacheBytes, bool create);
  // The same on a database that is open already.
  static Result<std::unique_ptr<StateMachine>> open(std::unique_ptr<Kv> kv,
                                                    StateOptions options = {});

  // Converts the database from format 3 to format 4; returns false if no conversion is needed.
  // Durable when it returns; after an interruption, the next call resumes.
  // Requires: the database already contains the effects of all logged commands. To check this,
  // replay the log first: if a command is left to apply, the replay fails. It fails because apply()
  // returns kVersion on a database of format 3. Applying the command would be unsafe: this release
  // might compute a different result than the release that logged the command.
  virtual Result<bool> upgrade() = 0;

  [[nodiscard]] virtual LogIndex applied() const = 0;
  [[nodiscard]] virtual CommandMark mark() const = 0;
  // Applies commands `first`, `first`+1, … in order as one atomic batch. Each command sees the
  // effects of the earlier commands. A command whose index is at or below applied() is skipped, and
  // its entry in the result is empty. An error means a database failure (kIo, kCorrupt), a gap in
  // the log (kCorrupt), or a command of a newer release (kVersion). The daemon then stops, and
  // every later call fails. The effects are not durable before sync(); after a crash, the commands
  // are replayed from the log.
  virtual Result<std::vector<Applied>> apply(LogIndex first,
                                             std::span<const schema::Command::Reader> commands) = 0;
  // Writes the buffered changes (StateOptions::batchBytes) to the database.
  virtual Result<void> writeBack() = 0;
  // Makes all applied commands durable. The log may then be trimmed up to the value that applied()
  // had when sync() was called.
  virtual Task<Result<void>> sync() = 0;
  // The first failed read or write of the database, also by a query. No command can be executed
  // after such a failure.
  [[nodiscard]] virtual const std::optional<Error>& failure() const = 0;

  // Queries see the state after the last apply(). Errors: kStale if the inode is gone; kNotFound if
  // the name is absent or the directory is removed; kIo and kCorrupt from the database.
  virtual Result<Inode> inode(InodeId ino) = 0;
  virtual Result<Inode> lookup(InodeId parent, std::string_view name) = 0;  // "." and ".." too
  // Returns the entries after `cookie`; pass 0 to start. "." and ".." have the cookies 1 and 2.
  // Stops after `limit` entries, but adds any further entries that have the same cookie as the last
  // entry. An empty result marks the end of the directory.
  virtual Result<std::vector<Dentry>> readdir(InodeId dir, uint64_t cookie, size_t limit) = 0;
  virtual Result<std::string> getxattr(InodeId ino, std::string_view name) = 0;
  virtual Result<std::vector<std::string>> listxattr(InodeId ino) = 0;
  virtual Result<std::vector<Chunk>> chunks(InodeId ino, uint32_t first, uint32_t count) = 0;
  // The entries of the garbage queue whose Garbage::id is above `after`, ascending. Ids grow and
  // are not reused.
  virtual Result<std::vector<Garbage>> garbage(uint64_t after, size_t limit) = 0;
  [[nodiscard]] virtual uint64_t nextGarbage() const = 0;  // the id that the next entry will get
  virtual Result<std::vector<Orphan>> orphans(InodeId after, size_t limit) = 0;
  virtual std::vector<SessionInfo> sessions() = 0;
  // Null if the session has ended. The pointer is valid until the next command is applied.
  [[nodiscard]] virtual const SessionInfo* session(SessionId id) const = 0;
  // True if the directory, or a file in it, has snapshots of its own.
  [[nodiscard]] virtual bool hasSnapshots(InodeId dir) const = 0;
  // In order of their numbers. Includes removed snapshots that are not purged yet.
  [[nodiscard]] virtual std::vector<Snapshot> snapshots() const = 0;
  [[nodiscard]] virtual const std::map<InodeId, Schedule>& schedules() const = 0;
  // True once Inode::parent has been filled in for all files that predate this field.
  [[nodiscard]] virtual bool parentsFilled() const = 0;
  // The same for Inode::linkDirs. Implies parentsFilled().
  [[nodiscard]] virtual bool linkDirsFilled() const = 0;
  // Returns one page of the chunks that would be freed if the snapshot were removed. `after` is a
  // cursor that each call updates. Start with zero, and repeat the call until `after` comes back as
  // zero. An empty page does not mean the end. (The cursor is the log index of a command that saved
  // old records for the snapshot.)
  virtual Result<std::vector<Chunk>> onlyHeldBy(uint64_t number, LogIndex& after, size_t limit) = 0;
  // Returns one page of the directories that may differ between two states of a tree. `before` is
  // an inode in a snapshot. `after` is an inode in another snapshot, or a live inode. Each call
  // reads about `limit` old versions of records. Errors: kStale if one of the snapshots was
  // removed.
  virtual Result<ChangedDirectories> changedDirectories(InodeId before, InodeId after,
                                                        ChangedDirectories::Cursor from,
                                                        size_t limit) = 0;
  // How many old versions of records were saved for the snapshot. Stops counting when it reaches
  // `limit`.
  virtual Result<uint64_t> versionsKept(uint64_t number, uint64_t limit) = 0;
  // The snapshots that hold the inode. Removed snapshots are left out.
  virtual Result<std::vector<Snapshot>> snapshotsOf(InodeId ino) = 0;
  // True if the inode is `dir`, or has a name below it. Also true if the directory of one of its
  // names is unknown (Inode::knowsAllParents).
  virtual Result<bool> maybeBelow(InodeId ino, InodeId dir) = 0;
  // True if a snapshot holds data of the file. A client without support for snapshots must not
  // write such a file: it would overwrite the frozen chunks instead of replacing them with spares.
  virtual Result<bool> holdsFrozen(InodeId file) = 0;
  // True if the mutation was applied and its reply is stored, so that a retry gets that reply.
  [[nodiscard]] virtual bool remembers(SessionId session, uint64_t seq) const = 0;
  // Visits all stored replies.
  using VisitAnswer = std::function<void(SessionId session, uint64_t seq, const Applied& answer)>;
  virtual Result<void> answers(const VisitAnswer& visit) = 0;
  [[nodiscard]] virtual const ClusterMap& map() const = 0;
  // The groups that a change of the OSD's state can affect. For each of them, the OSD is a member,
  // a former member that may return, or a target that placement has chosen. Scans all groups. The
  // result is constant within an epoch.
  [[nodiscard]] virtual std::vector<std::pair<PoolId, PgIndex>> groupsOf(OsdId osd) const = 0;
  // The map that would result from these changes (mds/ops/plan.h). Changes nothing.
  virtual Result<ClusterMap> plan(schema::Plan::Reader changes) = 0;
  // The map epoch in which a session was last fenced; 0 if no session was ever fenced. An OSD whose
  // map is older than this epoch may still serve the fenced session (see MdsReply.barrier).
  [[nodiscard]] virtual MapEpoch fenceEpoch() const = 0;
  [[nodiscard]] virtual Counts counts() const = 0;
  // Per pool: the number of chunks in chunk maps or snapshots, plus spares and lent chunks.
  virtual std::map<PoolId, uint64_t> poolChunks() = 0;

  // Rules, pins and lent chunks (mds/tiering/records.h).
  virtual TierRecords tiering() = 0;

  // For queries only (mds/audit/trail.h).
  virtual AuditTrail& trail() = 0;
  // For queries only (mds/quota/table.h).
  virtual QuotaTable& quotas() = 0;
  [[nodiscard]] virtual const OwnerTable& owners() const = 0;
  // For queries only (mds/trash/table.h).
  virtual TrashTable& trash() = 0;
  // For queries only (mds/expiry/rules.h).
  virtual ExpiryRules expiry() = 0;
  // For queries only (mds/worm/records.h).
  virtual WormRecords worm() = 0;
  // For queries only (mds/readonly/records.h).
  virtual ReadOnlyRecords readOnly() = 0;
  // See mds/state/dir_settings.h.
  virtual Result<void> settingsOf(schema::SettingsOf::Reader request,
                                  schema::MdsReply::Builder reply) = 0;
  // The values of `cairn config set`, sorted by name.
  virtual Result<StoredSettings> settings() = 0;

  // apply() calls `observer` with each inode that a command changes or frees, unless only the atime
  // changes. Before a file's Inode::parent is cleared, the observer gets one call in which that
  // field is still set. Extra calls are possible. The observer must not use this object. An empty
  // function ends the calls.
  virtual void observeInodes(std::function<void(const Inode&)> observer) = 0;

  // Reads all records and reports each broken invariant; for tests.
  virtual std::vector<std::string> verify() = 0;

  // For fsck. The chunks of all files, sorted by inode and index, starting after (`ino`, `index`).
  // Includes the chunks of unlinked files, and condemned chunks. Also includes spares, so the
  // result can exceed `limit`.
  virtual Result<std::vector<FileChunk>> fileChunks(InodeId ino, uint32_t index, size_t limit) = 0;
  // Like fileChunks(), but returns the chunks that only snapshots hold.
  virtual Result<std::vector<FileChunk>> keptChunks(InodeId ino, uint32_t index, size_t limit) = 0;
  // All allocated chunk ids are below this one.
  [[nodiscard]] virtual ChunkId nextChunk() const = 0;
  // True if a later command can create an inode with this number.
  [[nodiscard]] virtual bool mayBeCreated(InodeId ino) const = 0;
  // True if the cluster map comes from an old copy of the metadata. No OSD may act on such a map
  // (mds/server/map_search.h).
  [[nodiscard]] virtual bool mapLost() const = 0;
  // While mapLost(): the epoch in which a placement group last changed before the restore. A map of
  // a lower epoch has older member lists than this database. 0 if the database is an old copy that
  // was started without a restore.
  virtual Result<MapEpoch> restoredGroupsEpoch() = 0;
  // An iterator over all records as they are at the time of the call. It does not show later
  // changes. The iterator may be handed to another thread, but only one thread may use it
  // (mds/state/dump.h).
  virtual Result<std::unique_ptr<KvIterator>> records() = 0;
  // The ids below nextChunk() that this database never allocated: each start of the MDS skips a
  // range of ids (mds/ops/started.cc). If an OSD stores a chunk with such an id, this database is
  // an old copy, and the chunk was allocated after that copy was made.
  virtual Result<IntervalSet> foreignChunks() = 0;
  // The recorded *progress* of the OSD's store: a number that grows with each durable change of the
  // store (mds/ops/osd_progress.cc). 0 if no progress is recorded.
  virtual Result<uint64_t> progressOf(OsdId id) = 0;
  // The devices that the OSD has last reported.
  virtual Result<DeviceLabels> devicesOf(OsdId id) = 0;
  // See loadHistory().
  virtual Result<std::vector<HistoryEvent>> history(uint64_t after, size_t limit) = 0;
  // The time of the last restore (mds/ops/new_timeline.cc), or 0.
  virtual Result<uint64_t> timeline() = 0;
};

}  // namespace cairn::mds
