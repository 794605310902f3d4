// The files of one directory, as the storage engine of a view uses them. An open file can be shared
// by several callers.
// A file that has not been used for one to two seconds is closed. So an idle mount holds no write
// leases, and does not keep the space of removed files in use.
//
// One reactor thread. Drop every FilePtr and call close() before the object is destroyed.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "client/core/filesystem.h"

namespace cairn::client::views::storage {

// An open file. When the last FilePtr to the file is dropped, the file is closed in the background.
// Closing also releases any lock taken by lock().
using FilePtr = std::shared_ptr<const Filesystem::Opened>;

class Files {
 public:
  // New files belong to `owner`.
  Files(Env& env, Filesystem& fs, InodeId directory, Maker owner);

  Env& env;
  Filesystem& fs;
  const InodeId directory;
  const Maker owner;
  const uint64_t timeline;  // Filesystem::timeline() when this object was made

  // Fails with kStale if the metadata was restored after this object was made. The engine's state
  // may then be ahead of its files, so the engine must be replaced.
  [[nodiscard]] Result<void> checkTimeline() const;

  // Errors: kExists.
  Task<Result<FilePtr>> create(std::string name, uint32_t mode = 0600);
  Task<Result<Attr>> findOrCreate(std::string name, uint32_t mode = 0600);
  // Returns an open file that other callers may share. Errors: kStale if the file was removed.
  Task<Result<FilePtr>> open(InodeId ino, int flags);
  // Forgets the shared open files of `ino`, so that the next open() opens the inode again. Call
  // after an error, because the handles of those files may belong to an expired session.
  void discard(InodeId ino);

  // Returns exactly `length` bytes. Errors: kStale if the file was removed; kCorrupt if the file is
  // too short.
  Task<Result<std::string>> read(InodeId ino, uint64_t offset, uint64_t length);
  // The data is not durable before fsync. Requires: `bytes` stays valid until the call completes.
  Task<Result<void>> write(FilePtr file, uint64_t offset, std::string_view bytes);
  // Creates or replaces a file atomically. Durable when it completes. `lock` is an optional handle
  // from lock(). If it is given, the call succeeds only if the current session still holds that
  // lock.
  Task<Result<void>> replace(std::string name, std::string bytes,
                             std::shared_ptr<Handle> lock = {});
  // A missing file is no error.
  Task<Result<void>> remove(std::string name, std::shared_ptr<Handle> lock = {});
  Task<Result<std::vector<std::string>>> names();

  // Takes the exclusive lock of a file. Creates the file if it is missing. Errors: kWouldBlock if
  // another owner holds the lock and `wait` is null; kInterrupted; kStale after a restore.
  Task<Result<FilePtr>> lock(std::string name, std::shared_ptr<LockWait> wait = {});

  Task<void> close();

  // The name prefix of replace()'s temporary files.
  static constexpr std::string_view kTemporaryPrefix = "new.";

 private:
  FilePtr own(Filesystem::Opened opened);
  Task<void> closeIdle();

  using OpenFiles = std::map<std::pair<InodeId, int>, FilePtr>;
  TaskScope tasks_;
  Event closing_;
  OpenFiles recent_, older_;  // files used in this second, and in the second before
  bool watching_ = false;     // true while closeIdle() runs
};

}  // namespace cairn::client::views::storage
