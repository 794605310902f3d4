// A LevelDB environment that makes logs durable in order, for a store that syncs rarely.
//
// LevelDB appends to one log until the memtable is full, then starts another. With sync=false it
// never syncs the log it leaves, so a later synced write makes the new log durable while the tail
// of the old one is not: a power cut before the memtable's table is written loses a *middle* part
// of history. This wrapper keeps three invariants:
//
//   1. A log is fully durable before the next one accepts its first record. So a power loss always
//      leaves a prefix of the writes, synced or not: a batch that carries an "applied up to here"
//      mark implies everything written before it.
//   2. Opening a database retires its old logs permanently: the switch of CURRENT to the new
//      MANIFEST is durable before the first write. LevelDB does not sync that rename. If it were
//      lost after writes to the new log, the old logs, which an earlier crash may have torn, would
//      be replayed before the new one.
//   3. After a log fails once (append, flush or sync), neither it nor a later log accepts writes
//      until the database is reopened. After a failed append the log may end in half a record, and
//      after a failed fsync the kernel may have dropped the pages.
//
// It also lets syncLog() run on another thread concurrently with appends; LevelDB's own synced
// write blocks every writer during the fsync. And it hides a tail that power loss left zero-filled
// (some file systems extend a file before its data is written), which LevelDB in paranoid mode
// would report as damage.
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <string>

#include "leveldb/env.h"

namespace cairn {

// The current log file. One thread at a time may call append and flush. Any thread may call sync at
// any time; it makes all previously flushed data durable.
class LogSink {
 public:
  virtual ~LogSink() = default;
  virtual leveldb::Status append(const leveldb::Slice& data) = 0;
  virtual leveldb::Status flush() = 0;
  virtual leveldb::Status sync() = 0;
};

// One for each open database. `base` nullptr: the host's file system. Not owned.
class LogOrderEnv final : public leveldb::EnvWrapper {
 public:
  explicit LogOrderEnv(leveldb::Env* base);
  ~LogOrderEnv() override;

  // The sink of the newest log: take it on the writing thread, sync it on any. Null before the
  // database is open.
  [[nodiscard]] std::shared_ptr<LogSink> currentLog();
  // Calls sink.sync(), and enforces invariant 3 if it fails. Any thread.
  leveldb::Status syncLog(LogSink& sink);
  // True if LockFile failed because the lock is already held.
  [[nodiscard]] bool lockRefused() const { return lockRefused_; }

  leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override;
  leveldb::Status NewSequentialFile(const std::string& name,
                                    leveldb::SequentialFile** file) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status LockFile(const std::string& name, leveldb::FileLock** lock) override;

 private:
  class LogFile;
  [[nodiscard]] leveldb::Status failure();
  leveldb::Status remember(leveldb::Status status);

  const bool onHost_;
  bool lockRefused_ = false;
  std::atomic<bool> failed_{false};
  std::mutex mutex_;  // guards what follows
  leveldb::Status firstFailure_;
  std::shared_ptr<LogSink> current_;
};

}  // namespace cairn
