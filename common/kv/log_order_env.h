// A LevelDB environment that makes LevelDB's write-ahead logs durable in the order in which they
// were written. It is meant for a store that syncs rarely.
//
// LevelDB appends to one log until the memtable is full, then starts another log. With sync=false
// it never syncs the old log. A later synced write then makes the new log durable, but not the tail
// of the old log. If power fails before the old memtable is written as a table, that tail is lost
// while newer writes survive: the history has a hole in the *middle*. This wrapper keeps three
// invariants:
//
//   1. A log is fully durable before the next log accepts its first record. So the writes that
//      survive a power loss are always a prefix of all writes, whether or not they were synced. For
//      example, if a batch with the caller's "applied up to here" mark survives, all earlier
//      batches survive too.
//   2. Each time the database is opened, LevelDB starts a new log and *retires* the older logs, so
//      that it will not replay them again. The retirement is durable before the new log takes its
//      first write. To retire the logs, LevelDB writes a new MANIFEST. It then replaces the file
//      CURRENT, which holds the MANIFEST's name, by a rename. LevelDB does not sync the rename, so
//      this wrapper syncs it. Otherwise a power loss could undo the rename, and LevelDB would
//      replay the old logs and then the new log. That replay is unsafe, because an earlier crash
//      may have torn the old logs. If the rename or its sync fails, the open fails. CURRENT may
//      then name either MANIFEST, so both are kept until the next open.
//   3. After an append, flush or sync of a log has failed, no log accepts writes until the database
//      is reopened. The reason is that after a failed append the log may end in half a record, and
//      after a failed fsync the kernel may have dropped the unwritten pages.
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

class EncryptedEnv;

// The current log file. One thread at a time may call append() and flush(). Any thread may call
// sync() at any time. sync() makes all previously flushed data durable.
class LogSink {
 public:
  virtual ~LogSink() = default;
  virtual leveldb::Status append(const leveldb::Slice& data) = 0;
  virtual leveldb::Status flush() = 0;
  virtual leveldb::Status sync() = 0;
};

// Each open database needs its own LogOrderEnv. `base` is not owned. If `base` is null, the host's
// file system is used. `encrypted` is optional, and must wrap `base` directly.
class LogOrderEnv final : public leveldb::EnvWrapper {
 public:
  explicit LogOrderEnv(leveldb::Env* base, EncryptedEnv* encrypted = nullptr);
  ~LogOrderEnv() override;

  // Returns the sink of the newest log. Call this on the writing thread; any thread may then sync
  // the sink. Null before the database is open.
  [[nodiscard]] std::shared_ptr<LogSink> currentLog();
  // Calls sink.sync(). If the sync fails, all later writes fail too (invariant 3). Any thread.
  leveldb::Status syncLog(LogSink& sink);
  // True if LockFile failed because the lock is already held.
  [[nodiscard]] bool lockRefused() const { return lockRefused_; }

  leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override;
  leveldb::Status NewSequentialFile(const std::string& name,
                                    leveldb::SequentialFile** file) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  leveldb::Status RemoveFile(const std::string& name) override;
  leveldb::Status LockFile(const std::string& name, leveldb::FileLock** lock) override;

 private:
  class LogFile;
  [[nodiscard]] leveldb::Status failure();
  leveldb::Status remember(leveldb::Status status);
  leveldb::Status replaceCurrent(const std::string& from, const std::string& to);

  leveldb::Env& stored_;  // the files as they are on disk
  EncryptedEnv* const encrypted_;
  const bool onHost_;
  bool lockRefused_ = false;
  std::atomic<bool> failed_{false};
  std::mutex mutex_;  // guards the members below
  leveldb::Status firstFailure_;
  std::shared_ptr<LogSink> current_;
};

}  // namespace cairn
