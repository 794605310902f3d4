// The part of the audit trail that belongs to the state machine:
//   - the *head*: the latest hash in the chain of hashes over all records;
//   - the records that are not *archived* yet, that is, not yet moved from the database to files;
//   - the newest *seal*, a signature over the head at the time of sealing (common/audit/seal.h);
//   - the *watched* directories. Inside them, the trail records reads as well as changes.
// This state changes only while StateMachine::apply() executes commands, and in the same database
// transaction as those commands. One thread.
#pragma once

#include <map>
#include <set>

#include "common/audit/record.h"
#include "common/schema/mds.capnp.h"
#include "mds/audit/name_index.h"
#include "mds/audit/snapshot_paths.h"

namespace cairn::mds {

class AuditTrail {
 public:
  explicit AuditTrail(State& state) : state_(state), names_(state), snapshotPaths_(state, names_) {}
  Result<void> load();
  // For a restore from a dump. `value` is the trail's header as stored in the database. Sets a flag
  // in the header, and returns the new header. Because of this flag, the MDS adds an audit record
  // about the restore when it next starts.
  static std::string restoredHeader(std::string_view value);

  // ---- inside apply() ----
  Result<void> apply(schema::AuditChange::Reader change, int64_t timeNs);
  // Assigns the next number to the record, and appends it.
  void append(audit::Record record);
  // Call after a directory entry was added.
  Result<void> attached(InodeId directory, std::string_view name, const Inode& child);
  // Call before a directory entry is removed.
  Result<void> detached(InodeId directory, std::string_view name, const Inode& child);

  // ---- queries ----
  [[nodiscard]] bool on() const { return on_; }
  [[nodiscard]] uint64_t last() const { return last_; }
  [[nodiscard]] const audit::Digest& head() const { return head_; }
  // The number of the last record that was archived and deleted from the database.
  [[nodiscard]] uint64_t archived() const { return archived_; }
  // The newest seal, encoded; empty if there is none yet.
  [[nodiscard]] const std::string& seal() const { return seal_; }
  [[nodiscard]] NameIndex& names() { return names_; }
  [[nodiscard]] SnapshotPaths& snapshotPaths() { return snapshotPaths_; }
  [[nodiscard]] const std::set<InodeId>& watches() const { return watches_; }
  // True if the trail records reads of the inode. Also returns true if the answer cannot be
  // determined, for example after a database error.
  bool watched(const Inode& inode);

  struct Run {
    audit::Digest before{};
    uint64_t last = 0;
    std::string bytes;
  };
  // Reads the records numbered `first` to `last`. Stops early once it has collected at least
  // `bytes` bytes. Run::last is the number of the last record read.
  // Requires: archived() < first <= last <= last().
  Result<Run> read(uint64_t first, uint64_t last, size_t bytes);

 private:
  void start(schema::AuditChange::Start::Reader args, int64_t timeNs);
  Result<void> watch(InodeId directory, bool on);
  void note(std::string_view op, std::string detail, int64_t timeNs);
  void dropThrough(uint64_t number);
  bool belowWatch(InodeId directory);
  bool belowWatchIn(const Snapshot& snapshot, const Inode& inode);
  void forgetAnswers();

  State& state_;
  NameIndex names_;
  SnapshotPaths snapshotPaths_;
  bool on_ = false;
  bool restored_ = false;  // the database comes from a dump, and no record says so yet
  uint64_t last_ = 0, archived_ = 0;
  audit::Digest head_{};
  std::string seal_;
  std::set<InodeId> watches_;
  // Cached results of belowWatch() and belowWatchIn(). The first map's key is a live directory. The
  // second map's key is a snapshot number and the inode's parent in that snapshot.
  std::unordered_map<InodeId, bool> belowWatch_;
  std::map<std::pair<uint64_t, InodeId>, bool> belowWatchIn_;
};

}  // namespace cairn::mds
