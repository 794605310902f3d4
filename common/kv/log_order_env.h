// A LevelDB environment that makes logs durable in order, for a store that syncs rarely.
//
// LevelDB appends to one log until the memtable is full, then starts another. With sync=false it
// never syncs the old log. A later synced write then makes the new log durable, but not the tail of
// the old log. If power fails before the old memtable is written as a table, writes in the *middle*
// of the history are lost. This wrapper keeps three invariants:
//
//   1. A log is fully durable before the next one accepts its first record. So a power loss always
//      leaves a prefix of the writes, synced or not. If a batch with an "applied up to here" mark
//      survives, all earlier batches survive too.
//   2. Each open of the database starts a new log. The older logs are durably retired before the
//      new one takes its first write. LevelDB retires them during the open: it replaces the file
//      CURRENT by a rename, so that CURRENT names a new MANIFEST. LevelDB does not sync the rename;
//      this wrapper does. Otherwise a power loss could undo it, and LevelDB would replay the old
//      logs and then the new one. That is unsafe: an earlier crash may have torn the old logs.
//   3. After a log fails once (append, flush or sync), neither it nor a later log accepts writes
//      until the database is reopened. After a failed append the log may end in half a record, and
//      after a failed fsync the kernel may have dropped the pages.
//
// The wrapper also lets syncLog() run on another thread while appends continue. (LevelDB's own
// synced write blocks every writer during the fsync.)
//
// Finally, a power loss can leave zeros at the end of a log, because some file systems extend a
// file before they write its data. LevelDB in paranoid mode would report these zeros as damage, so
// the wrapper omits them when LevelDB reads the log.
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

// One for each open database. `base` is not owned; if it is null, the host's file system is used.
class LogOrderEnv final : public leveldb::EnvWrapper {
 public:
  explicit LogOrderEnv(leveldb::Env* base);
  ~LogOrderEnv() override;

  // Returns the sink of the newest log. Call this on the writing thread; any thread may then sync
  // the sink. Null before the database is open.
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
