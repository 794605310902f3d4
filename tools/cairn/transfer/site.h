// A site is the cluster that a transfer reads or changes. This file has the basic operations on it.
//
// All code in this folder runs on one reactor thread. If a coroutine takes a reference, the object
// must outlive the coroutine.
#pragma once

#include <map>

#include "client/core/filesystem.h"
#include "tools/cairn/command.h"
#include "tools/cairn/transfer/stream.h"

namespace cairn::tools::transfer {

struct Site {
  Env& env;
  client::Filesystem& fs;  // shows the files in which a view is stored, not the view itself
  MdsConnection& mds;
  bool expired = false;  // true if `fs` has lost its session and its file locks
  std::vector<std::shared_ptr<client::Handle>> used = {};  // see useSnapshot()
};

// Opens a session, runs `work`, and ends the session. `cairn status` shows the session as `title`.
Task<Result<void>> withSite(Env& env, std::vector<Endpoint> servers, std::string title,
                            std::function<Task<Result<void>>(Site&)> work);

// Fails with kSessionExpired if the site has lost its locks.
Result<void> checkSession(const Site& site);

using OpenFile = std::shared_ptr<client::Handle>;
// Consumes steps. Calls may overlap; the sink handles them in the order in which they started.
using StepSink = std::function<Task<Result<void>>(Step)>;
// Produces steps, and passes each one to the sink.
using StepSource = std::function<Task<Result<void>>(StepSink)>;

using FlagMap = std::map<InodeId, Protection>;

inline Protection flagsIn(const FlagMap& map, InodeId ino) {
  return map.contains(ino) ? map.at(ino) : Protection();
}
// The flags of `a` that `b` lacks.
inline Protection flagsBeyond(Protection a, Protection b) {
  return {static_cast<uint8_t>(a.flags & ~b.flags)};
}

struct Directory {
  std::string path;  // for messages
  InodeId ino;
};

struct Snapshot {
  std::string name;
  InodeId top;  // DIR/.snap/NAME
  uint64_t number = 0;
  int64_t timeNs = 0;
  bool inherited = false;  // the snapshot belongs to a directory above DIR
  bool locked = false;     // it cannot be removed at present

  // True if a restore of the metadata has brought it back. Its data may have changed.
  // mds/ops/snapshot_revived.cc gives it this name.
  [[nodiscard]] bool revived() const {
    return name.starts_with("removed." + std::to_string(number) + ".");
  }
};

// Finds DIR/.snap/NAME. Errors: kNotFound.
Task<Result<Snapshot>> findSnapshot(Site& site, Directory dir, std::string name);
// Fails with kPermission if this process's key may not take and drop snapshots. `path` is used only
// in the message.
Result<void> checkSnapshotRight(const Site& site, const std::string& path);
// What takeSnapshot() does if less than 1 % of the directory's pool is free.
enum class IfFull : uint8_t { kRefuse, kTake };
Task<Result<Snapshot>> takeSnapshot(Site& site, Directory dir, std::string name,
                                    IfFull ifFull = IfFull::kRefuse);
Task<Result<void>> dropSnapshot(Site& site, InodeId dir, std::string name);
// Like dropSnapshot(), but does nothing if the snapshot is in use: if an inode in it has a file
// lock, or an unfinished rollback restores it.
Task<Result<void>> dropUnlessInUse(Site& site, InodeId dir, std::string name);
// Keeps schedules and mirrors from removing the snapshot that holds `ino`, until the site ends.
Task<Result<void>> useSnapshot(Site& site, InodeId ino);

// The user and group of this process, as the owner of new files.
client::Maker ownMaker();
inline constexpr LockPiece kWholeFileLock{.type = LockType::kWrite};
// Opens or creates a file, and locks it. Releasing the handle ends the lock. `path` is used only in
// messages. Errors: kBusy if another command still holds the lock after `patience`.
Task<Result<client::Filesystem::Opened>> lockFile(Site& site, InodeId dir, std::string name,
                                                  std::string path, Duration patience = 0s,
                                                  LockPiece piece = kWholeFileLock);
// Returns `length` bytes, or fewer at the end of the file.
Task<Result<std::string>> readBytes(Site& site, OpenFile file, uint64_t offset, uint64_t length);
Task<Result<void>> writeBytes(Site& site, OpenFile file, uint64_t offset, std::string_view bytes);
// Removes a file or an empty directory.
Task<Result<void>> removeEntry(Site& site, InodeId dir, std::string name);
// Turns the trash off for a temporary directory, including the removal of the directory itself.
// Does nothing if the key may not change the trash.
Task<void> exemptFromTrash(Site& site, InodeId dir);
// Sets the pool of a directory or of an empty file. Does nothing if the pool no longer exists.
Task<Result<void>> choosePool(Site& site, InodeId ino, PoolId pool);
// Replaces the flags of chattr(1).
Task<Result<void>> setFlags(Site& site, InodeId ino, Protection flags);
// The root of the filesystem has one extended attribute for each view. Returns the name of the
// attribute for `view`.
std::string viewRecord(InodeId view);

// Puts `path` before the message of `error`. For some errors, it also appends advice.
Error errorAt(const std::string& path, const Error& error);

template <class T>
bool failedWith(const Result<T>& result, Errc code) {
  return !result && result.error().code == code;
}

}  // namespace cairn::tools::transfer
