// Lets LevelDB open a database without changing a byte on disk. LevelDB writes whenever it opens a
// database: it converts the log to a table, starts a new log and MANIFEST, and removes old files.
// FrozenEnv keeps all these changes in memory, in an *overlay* over the existing files.
//
// After freeze() no file can be created. Reads continue to work, but background compactions fail,
// and so cannot copy the database's tables into the overlay. The overlay's memory use is therefore
// bounded by the size of the log. Thread-safe.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

#include "leveldb/env.h"

namespace cairn {

class FrozenEnv final : public leveldb::EnvWrapper {
 public:
  // `base` is not owned. nullptr selects the host's file system.
  explicit FrozenEnv(leveldb::Env* base);
  ~FrozenEnv() override;

  void freeze();

  leveldb::Status NewSequentialFile(const std::string& name,
                                    leveldb::SequentialFile** file) override;
  leveldb::Status NewRandomAccessFile(const std::string& name,
                                      leveldb::RandomAccessFile** file) override;
  leveldb::Status NewWritableFile(const std::string& name, leveldb::WritableFile** file) override;
  leveldb::Status NewAppendableFile(const std::string& name, leveldb::WritableFile** file) override;
  bool FileExists(const std::string& name) override;
  leveldb::Status GetChildren(const std::string& directory,
                              std::vector<std::string>* names) override;
  leveldb::Status RemoveFile(const std::string& name) override;
  leveldb::Status CreateDir(const std::string& name) override;
  leveldb::Status RemoveDir(const std::string& name) override;
  leveldb::Status GetFileSize(const std::string& name, uint64_t* size) override;
  leveldb::Status RenameFile(const std::string& from, const std::string& to) override;
  // Takes no lock: the caller must ensure that no other process has the database open.
  leveldb::Status LockFile(const std::string& name, leveldb::FileLock** lock) override;
  leveldb::Status UnlockFile(leveldb::FileLock* lock) override;
  leveldb::Status NewLogger(const std::string& name, leveldb::Logger** logger) override;

 private:
  struct Bytes;
  class Reader;
  class Writer;
  [[nodiscard]] std::shared_ptr<Bytes> find(const std::string& name);
  // True if the overlay hides this file of the base environment.
  [[nodiscard]] bool isHidden(const std::string& name);

  std::mutex mutex_;  // guards the members below
  std::map<std::string, std::shared_ptr<Bytes>> files_;
  std::set<std::string> removed_;  // hidden files of the base environment
  bool frozen_ = false;
};

}  // namespace cairn
