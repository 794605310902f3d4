// The context of one command: the state, the command's own values (time, session), the inodes it
// has touched and its reply. It lives for one command and is used by one thread.
//
// A failed operation has no effect. An operation writes database records through the state's
// transaction, which is rolled back on failure. All other changes stay in this object until
// finish() moves them into the state. So operations may mix checks and changes in any order, and
// return an error at any point.
//
// Asking twice for one inode returns the same object, which stays valid until the command ends. A
// rename within one directory relies on this: its old and new parent are one object.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "mds/quota/ledger.h"
#include "mds/quota/owner_ledger.h"
#include "mds/state/kept_versions.h"
#include "mds/state/state.h"

namespace cairn::mds {

class OpContext {
 public:
  // `state`, the command's memory and `scratch` must outlive this object. `scratch` is the memory
  // for the reply's first Cap'n Proto segment. The caller must pass it zeroed; the destructor
  // zeroes it again.
  OpContext(State& state, schema::Command::Reader command, kj::ArrayPtr<capnp::word> scratch);

  [[nodiscard]] State& state() { return state_; }
  [[nodiscard]] Counters& counters() { return counters_; }
  [[nodiscard]] QuotaLedger& quotas() { return quotas_; }
  [[nodiscard]] OwnerLedger& owners() { return owners_; }
  [[nodiscard]] schema::Command::Reader command() const { return command_; }
  [[nodiscard]] SessionId session() const { return SessionId(command_.getSession()); }
  [[nodiscard]] int64_t timeNs() const { return command_.getTimeNs(); }
  // The time for the changed inodes. It differs from timeNs() only for a command from a batch.
  [[nodiscard]] int64_t changeNs() const;

  // ---- inodes ----
  // kStale if the inode does not exist, or if it is unlinked and no session keeps it open.
  Result<Inode*> inode(InodeId ino);
  // Returns any inode that still has a record, even an unlinked one that no session keeps open.
  // nullptr if there is no record.
  Result<Inode*> storedInode(InodeId ino);
  // Like inode(). Further errors: kNotDirectory; kNotFound for a removed but still open directory.
  Result<Inode*> directory(InodeId ino);
  // Like inode(). Further errors: kIsDirectory; kInvalid for any other non-regular file.
  Result<Inode*> regularFile(InodeId ino);
  // Creates an inode with number, generation and times set; the caller links it.
  // It inherits the pool and the realm of `dir`. Without `reserved`, it gets the next free number.
  Inode& newInode(uint32_t mode, uint32_t uid, uint32_t gid, const Inode& dir,
                  InodeId reserved = {});
  // The root directory of a new filesystem.
  Inode& newRoot(PoolId pool);
  // Stores the record without raising the inode's change version, for example for a new atime. Do
  // not combine store() with touch(), changed() or modified() on the same inode in one command.
  // After store(), those three would not raise the version.
  void store(Inode& inode) { loaded(inode).dirty = true; }
  // Stores the changed record and raises the inode's change version. The version rises at most once
  // per command. If the previous record belongs to a snapshot, that record is kept for the
  // snapshot.
  void touch(Inode& inode);
  // Call when the inode changed in a way that stat(2) shows. Calls touch() and sets ctime.
  void changed(Inode& inode);
  // Call when the contents changed, or a directory gained or lost an entry. Calls changed() and
  // sets mtime.
  void modified(Inode& inode);
  // Sets the pool for a file's new chunks, or for the new files in a directory.
  void setPool(Inode& inode, PoolId pool);
  // Deletes the record.
  void dropInode(Inode& inode);

  // ---- snapshots (mds/state/versions.h) ----
  // The number of the newest snapshot that *sees* (contains) the inode, or 0 if there is none. For
  // a file with an unknown parent, the result may be a newer snapshot that does not contain it.
  // The result ignores the changes made by this command.
  uint64_t snapshotOf(InodeId ino);
  // True if a snapshot holds the chunk. Such a chunk must not change.
  bool isFrozen(const Inode& file, ChunkId chunk) {
    return chunk.value < state_.snapshots.bound(snapshotOf(file.ino));
  }
  // Returns the object that keeps old versions of records for snapshots. Use the object to save a
  // directory entry or an xattr before you change or delete it. This is needed only if a snapshot
  // contains that record. Example: a record was written between snapshots 3 and 4. If
  // snapshotOf(ino) is 4 or more, the record must be saved.
  KeptVersions& versions() { return versions_; }
  void putSnapshot(const Snapshot& snapshot) { newSnapshots_[snapshot.number] = snapshot; }
  void setParentsFilled();
  // Sets the directory's snapshot schedule, or removes the schedule if `schedule.everySec` is 0.
  void putSchedule(InodeId dir, const Schedule& schedule) { newSchedules_[dir] = schedule; }
  void dropSnapshot(uint64_t number) { newSnapshots_[number] = std::nullopt; }

  // ---- orphans (state_machine.h) ----
  // An inode is an orphan if it is unlinked, or if a truncation has cut off chunks that are not
  // freed yet. Returns the sessions that keep the orphan open; nullptr if the inode is not an
  // orphan. The pointer is valid until that orphan changes.
  [[nodiscard]] const std::vector<SessionId>* orphan(InodeId ino) const;
  void setOrphan(InodeId ino, std::vector<SessionId> holders) {
    orphans_[ino] = std::move(holders);
  }
  void dropOrphan(InodeId ino) { orphans_[ino] = std::nullopt; }

  // ---- names ----
  // The inode that `name` refers to in `dir`; nullptr if `dir` has no such entry.
  Result<Inode*> child(Inode& dir, std::string_view name);
  Result<bool> hasEntry(const Inode& dir, std::string_view name);
  // True if `dir` is `ancestor` or lies below it. Any user can nest directories without limit, so
  // the walk to the root fails with kTooManyLinks after kMaxDepth steps.
  Result<bool> isBelow(const Inode& dir, const Inode& ancestor);
  // attach() adds a directory entry, and detach() removes one. Both update the directory's counts
  // of entries and subdirectories, and the child's parents. The caller updates times and the
  // child's nlink.
  void attach(Inode& dir, std::string_view name, Inode& child);
  void detach(Inode& dir, std::string_view name, Inode& child);

  // ---- counts, sessions and cluster changes that finish() moves into the state ----
  // A change in the number of references to a pool.
  struct UseChange {
    int64_t chunks = 0, inodes = 0, garbage = 0;
  };
  void countUse(PoolId pool, UseChange change);
  void putSession(SessionInfo session) { newSession_ = std::move(session); }
  void endSession(SessionId session) { ended_ = session; }
  // cluster() returns the cluster as this command sees it. changeCluster() returns a copy that the
  // command may change.
  [[nodiscard]] const ClusterState& cluster() const {
    return newCluster_ ? *newCluster_ : state_.cluster;
  }
  ClusterState& changeCluster();
  // Returns a copy of the directory's trash bin that the command may change.
  TrashBin& changeBin(InodeId dir);

  // ---- the reply ----
  schema::MdsReply::Builder reply();
  void replyAttr(const Inode& inode) { inode.write(reply().initAttr()); }
  void replyEntry(const Inode& inode, const std::vector<Chunk>& chunks = {});
  void replyChunks(const std::vector<Chunk>& chunks);

  // Updates the quotas' usage for the changed inodes. Call after the operation. Errors: kQuota.
  Result<void> chargeQuotas();
  // For each changed inode, saves the previous record if a snapshot sees it. Call before finish().
  Result<void> preserveInodes();
  // Ends a command that succeeded: moves the changed inodes, and all other changes that this object
  // holds, into the state. Cannot fail.
  void finish();
  // The reply, serialized as one Cap'n Proto segment; empty if no reply was built.
  std::string takeReply();

 private:
  struct Loaded {
    Inode inode;
    Charge charged;      // before this command
    InodeOwners owners;  // before this command
    bool dirty = false, gone = false;
    bool changed = false;  // true for a new inode and after touch(); store() does not set it
    bool dated = false;    // true if this command has set the inode's ctime
  };
  Inode& add(InodeId ino, uint32_t mode);
  Loaded& loaded(const Inode& inode);
  Result<void> chargeOwners();

  State& state_;
  schema::Command::Reader command_;
  Counters counters_;
  std::map<InodeId, Loaded> inodes_;
  std::map<InodeId, std::optional<std::vector<SessionId>>> orphans_;
  std::map<PoolId, UseChange> useChanges_;
  std::optional<SessionInfo> newSession_;
  std::optional<SessionId> ended_;
  std::optional<ClusterState> newCluster_;
  std::map<uint64_t, std::optional<Snapshot>> newSnapshots_;  // nullopt: delete the snapshot
  std::map<InodeId, Schedule> newSchedules_;
  std::map<InodeId, TrashBin> newBins_;
  bool parentsFilled_ = false;
  std::map<InodeId, uint64_t> snapshotOf_;
  KeptVersions versions_{state_};
  QuotaLedger quotas_{*this, state_.quotas};
  OwnerLedger owners_{*this, state_.owners};
  std::optional<Error> failure_;  // set if a read for snapshots, quotas or the audit trail failed
  kj::ArrayPtr<capnp::word> scratch_;
  std::optional<capnp::MallocMessageBuilder> message_;
};

// A name as it comes in a message.
inline std::string_view nameOf(capnp::Data::Reader data) {
  return {reinterpret_cast<const char*>(data.begin()), data.size()};
}
inline std::string_view textOf(capnp::Text::Reader text) {
  return {text.cStr(), text.size()};
}

// kNameTooLong above 255 bytes; kInvalid for the empty name, ".", "..", or one with '/' or NUL.
Result<void> checkName(std::string_view name);

}  // namespace cairn::mds
