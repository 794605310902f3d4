// One member's copy of the command log: a RingLog, and its newest entries in memory. Entries that
// are not committed can be replaced. FORMAT.md has the format. One reactor thread.
//
// Invariant: the log is never empty. In memory and on disk it holds the last entry that the
// database has applied, so that the epoch of this entry is known.
#pragma once

#include <deque>
#include <optional>

#include "common/wal/ring_log.h"
#include "mds/log/command_log.h"

namespace cairn::mds {

// If two logs have an entry with the same index and epoch, they are equal up to that entry.
struct LogPosition {
  uint64_t index = 0;
  uint64_t epoch = 0;  // of the leader that made the entry
};

struct LogEntry {
  uint64_t epoch = 0;
  std::string command;
};
// Decodes the result of MemberLog::encodeAfter(). Errors: kCorrupt.
Result<std::vector<LogEntry>> decodeEntries(std::string_view bytes);

class MemberLog final : public LogSpace {
 public:
  // Replaces the file with a log that continues after `base`. Durable when it completes.
  static Task<Result<void>> make(Env& env, std::string path, uint64_t bytes, Uuid identity,
                                 LogPosition base);
  // Errors: kCorrupt, also if the log lacks the entry `applied`.
  static Task<Result<std::unique_ptr<MemberLog>>> open(Env& env, std::string path, Uuid identity,
                                                       LogIndex applied);
  // If a write() is waiting for room, makes that write() fail. Call when the database cannot take
  // checkpoints any more.
  void cancel() { ring_->cancel(); }
  Task<void> close() { return ring_->close(); }

  [[nodiscard]] uint64_t last() const { return first_ + entries_.size() - 1; }
  // The highest value of `committed` that was passed to write().
  [[nodiscard]] uint64_t committed() const { return committed_; }
  [[nodiscard]] bool inMemory(uint64_t index) const { return index >= first_ && index <= last(); }
  [[nodiscard]] bool holds(LogPosition p) const {
    return inMemory(p.index) && at(p.index).epoch == p.epoch;
  }
  // Requires: inMemory(index).
  [[nodiscard]] const LogEntry& at(uint64_t index) const { return entries_.at(index - first_); }
  // The commands from `first` to `upTo`, which must be in memory.
  [[nodiscard]] std::vector<Bytes> commands(uint64_t first, uint64_t upTo) const;
  // Encodes one batch of the entries after `index`, and advances `index` to the last of them.
  [[nodiscard]] std::string encodeAfter(uint64_t& index) const;

  // The size at which a batch is full. The batch's last command may take the batch above this size.
  [[nodiscard]] uint64_t batchBytes() const;
  [[nodiscard]] uint64_t maxCommandBytes() const;
  // Writes `entries` as one batch. They replace all old entries at index `first` and above. The new
  // entries are in memory at once, and durable when the call completes. Requires: no other write
  // runs. Any error is permanent.
  Task<Result<void>> write(uint64_t first, std::vector<LogEntry> entries, uint64_t committed);

  // Frees the memory of the oldest entries below `index`, until at most `keptBytes` are in use.
  void forget(uint64_t index, uint64_t keptBytes);
  // Regardless of `upTo`, keeps enough of the newest entries to fill an eighth of the ring. So even
  // after a restart, this log has the entries with which an absent member can catch up.
  void trim(LogIndex upTo) override;
  [[nodiscard]] double fullness() const override;

 private:
  explicit MemberLog(Env& env) : env_(env) {}
  Task<Result<void>> load(std::string path, Uuid identity);
  Result<void> replay(Lsn lsn, std::string_view record);
  void place(Lsn lsn, uint64_t recordBytes, uint64_t first, std::vector<LogEntry> entries);

  struct Batch {
    Lsn lsn = 0;
    uint64_t first = 0;     // the index of its first entry
    uint64_t endBytes = 0;  // `writtenBytes_` after this batch
  };
  Env& env_;
  std::unique_ptr<File> file_;
  std::unique_ptr<RingLog> ring_;
  std::deque<LogEntry> entries_;
  std::deque<Batch> batches_;  // in the ring, without those that were wholly replaced
  uint64_t first_ = 0, committed_ = 0;
  uint64_t memoryBytes_ = 0, writtenBytes_ = 0;
};

}  // namespace cairn::mds
