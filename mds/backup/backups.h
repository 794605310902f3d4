// Writes periodic dumps of the database (mds/state/dump.h) while the server runs, and keeps old
// dumps up to a size limit. Writing a dump reads every record, so it also finds damaged metadata.
// One reactor thread; the dump itself is written on a worker thread.
#pragma once

#include <atomic>
#include <string>
#include <vector>

#include "common/base/env.h"
#include "common/reactor/sync.h"
#include "mds/backup/change_writer.h"
#include "mds/state/dump.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

// The start of Backups::problem(). The leader of a group looks for this text in its followers'
// replies, so all releases must agree on it.
inline constexpr std::string_view kDumpFailed = "the metadata could not be dumped: ";

struct Backup {
  std::string name;  // the file's name; the names of dumps sort by time
  uint64_t bytes = 0;
  DumpInfo info = {};
};

// The name of a dump that begins at `now`, such as 2026-01-31T23-59-59Z.dump.
std::string backupName(WallNs now);
// True for the names that the server gives to its dumps.
bool isBackupName(std::string_view name);

// Returns the dumps to delete; `all` is sorted by name. Keeps the newest 24 dumps. Of the older
// dumps, keeps the newest of each day, for up to 7 days. If the kept dumps total more than `bytes`,
// the oldest of them are deleted too. The newest dump is always kept.
std::vector<Backup> outdated(std::vector<Backup> all, uint64_t bytes);

// True if `directory` holds a dump of any cluster, even a dump that was named by hand. Blocks the
// thread.
bool holdsDumps(leveldb::Env& files, const std::string& directory);
// Call before a new cluster is made in the directory `metadata`. If the directory `dumps` holds a
// dump, a cluster already exists and its metadata is missing: the disk was replaced or is not
// mounted. The call then fails with kNotFound. Blocks the thread.
Result<void> checkNoDumps(leveldb::Env& files, const std::string& dumps,
                          const std::string& metadata);

class Backups {
 public:
  // `env`, `state` and `changes` must outlive this object. If `changes` is set, a dump is also due
  // when the change files lack a command that was applied after the newest dump.
  Backups(Env& env, StateMachine& state, BackupOptions options, ChangeWriter* changes = nullptr);

  // Writes the periodic dumps until stop().
  Task<void> run();
  void stop();
  // Writes a dump that includes all changes applied before this call. Durable when it completes.
  // Errors: kCorrupt (the metadata is damaged), kNoSpace, kNotSupported (no dump directory),
  // kCanceled.
  Task<Result<Backup>> make();
  // Reads part of a dump. Returns an empty string at the end of the dump.
  // Errors: kNotFound; kInvalid if the name is not that of a dump.
  Task<Result<std::string>> read(std::string name, uint64_t offset);

  // The next two functions serve `cairn mds backup`.
  struct Listing {
    std::vector<Backup> files;  // change files, journals and dumps; the newest dump comes last
    std::string problem;        // empty: the files hold all changes from before the call
  };
  // After a start, waits up to 10 s until run() has checked the files.
  // Requires: `changes` is set. Errors: kIo; kNotSupported if automatic backups are off.
  Task<Result<Listing>> listFiles();
  // Like read(), but for any listed file, and without decryption.
  Task<Result<std::string>> readStored(std::string name, uint64_t offset);

  // For `cairn status`: the metadata damage that a dump found. Empty again once a dump succeeds.
  [[nodiscard]] const std::string& damage() const { return damage_; }
  // For `cairn status`: why a dump failed, if the cause was not damaged metadata. Empty again once
  // a dump succeeds.
  [[nodiscard]] const std::string& problem() const { return problem_; }
  // True from the moment at which a periodic dump is found to be due, until a dump succeeds.
  [[nodiscard]] bool due() const { return due_; }
  // True if dumps are possible, but none has succeeded since the start.
  [[nodiscard]] bool awaitsFirstDump() const { return !options_.directory.empty() && !dumped_; }

 private:
  Task<Result<Backup>> makeAlone();
  Task<bool> isDue();
  // True if the change files hold all commands between `dump` and the state `now`.
  Task<bool> changesLead(DumpInfo dump, CommandMark now);
  // Lists the newest `most` dumps, sorted by name. Skips a file if it was named by hand, or if the
  // date in its name is in the future. Also skips a file if its header is unreadable, or if the
  // dump belongs to another cluster. Only dumps in this list are ever deleted.
  Task<std::vector<Backup>> list(size_t most);
  Task<void> prune();
  // Call when a dump of `dumpBytes` did not fit, with `free` bytes free on the file system.
  // Returns true if it has deleted old dumps. Never deletes the newest two.
  Task<bool> makeRoom(uint64_t free, uint64_t dumpBytes);
  Task<Result<std::string>> readFrom(leveldb::Env& files, std::string name, uint64_t offset);
  // Runs the blocking work of requests, one request at a time. Does not use the database's threads:
  // repeated requests to a hanging disk would occupy them all, and stop the checkpoints.
  Task<void> serve(std::function<void()> work);
  void note(const Result<Backup>& made);
  [[nodiscard]] std::string at(const std::string& name) const {
    return options_.directory + "/" + name;
  }

  Env& env_;
  StateMachine& state_;
  const BackupOptions options_;
  ChangeWriter* const changes_;
  // ChangeWriter::gaps() at the last check that found no command missing after `newest_`.
  std::optional<uint64_t> gapsCovered_;
  std::string newest_;  // the name of the newest dump
  AsyncMutex turn_, serving_;
  Event stopped_;
  Event checked_{env_.reactor};     // set after the first round of run(), including its dump
  std::atomic<bool> stop_ = false;  // tells the worker thread to cancel the dump
  std::string damage_, problem_;
  bool due_ = false, dumped_ = false;
};

}  // namespace cairn::mds
