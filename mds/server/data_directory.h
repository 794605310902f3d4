// The data directory of cairn-mds on the host's file system. The directory records its own format
// and the cluster that it belongs to. Only one daemon may use the directory at a time. The methods
// block the thread, so call them before serving. A new directory is not durable until commit().
//
//   version   the number of the directory's format, one of the constants below
//   cluster   the cluster's UUID
//   lock      locked (flock) while a daemon uses the directory; holds its process id
//   making    exists while the directory is being created: the other files are not valid yet
//   backup/   dumps of the metadata, unless mds.backup names another place; prepare() and
//             discard() do not remove it
//   restoring/, replaced-TIME/   the new and the old metadata of a restore
//   audit/    the files of the audit trail, see mds/audit/README.md
//   meta/     LevelDB, see mds/FORMAT.md
//   log       the command log, see mds/log/FORMAT.md
//   member, commands, meta-b/   instead of `log` in an MDS group, see mds/group/FORMAT.md
#pragma once

#include <memory>
#include <string>

#include "common/base/env.h"
#include "common/base/result.h"
#include "common/base/uuid.h"
#include "common/reactor/clock.h"

namespace cairn::mds {

inline constexpr int kDirectoryFormat = 1;
inline constexpr int kMemberFormat = 2;
// An encrypted directory, of either a single server or a member of an MDS group.
inline constexpr int kEncryptedFormat = 3;

class DataDirectory {
 public:
  // Inspects `path`, and locks it if it is already a data directory. Does not create the directory.
  // Errors: kBusy (the message names the process that uses the directory), kVersion, kCorrupt,
  // kInvalid (the directory contains unrelated files), kNotFound (only `backup/` is left, or a
  // restore has not finished).
  static Result<DataDirectory> open(const std::string& path);
  DataDirectory(DataDirectory&& o) noexcept;
  DataDirectory& operator=(DataDirectory&&) = delete;
  ~DataDirectory();

  // Call before opening the log and the database of an existing cluster. Checks that no file of the
  // log or the database is missing. Returns true if LevelDB's file CURRENT was missing and this
  // call recreated it (common/kv/database_files.h). Changes nothing else. Errors: kNotFound,
  // kCorrupt.
  [[nodiscard]] Result<bool> completeFiles(const DiskKeys* keys) const;

  // True if the directory holds no cluster yet; prepare() and commit() create one.
  [[nodiscard]] bool fresh() const { return fresh_; }
  // True if the directory belongs to a member of an MDS group.
  [[nodiscard]] bool isMember() const;
  [[nodiscard]] const std::string& path() const { return path_; }
  [[nodiscard]] Uuid cluster() const { return cluster_; }

  // Requires: the directory was fresh() when it was opened. Creates and locks it, and clears the
  // remains of an earlier creation. Picks the cluster's UUID, unless one is given.
  Result<void> prepare(Uuid cluster = {});
  // ---- Replacing the metadata, even if it is damaged (mds/backup/restore.h) ----
  // Locks the directory; creates it if it is missing. Errors: kBusy, kInvalid (it contains
  // unrelated files), kWrongCluster.
  static Result<DataDirectory> openToRestore(const std::string& path, Uuid cluster);
  // Creates an empty subdirectory for the new `meta` and `log`, and returns its path.
  Result<std::string> prepareRestore();
  // Durably installs the new `meta` and `log`. Moves the old `meta` and `log` to a new
  // subdirectory, and returns the path of that subdirectory. The path is empty if there was no old
  // metadata.
  Result<std::string> replaceMetadata(WallNs now);

  // Finishes the creation that prepare() began: durably marks the directory as complete.
  Result<void> commit(int format = kDirectoryFormat);
  // Durably makes isMember() true. Requires: the file `member` is durable, and so are the effects
  // of all commands in `log`.
  Result<void> commitMember();
  // Raises the format to kEncryptedFormat, so that older releases refuse the directory. If the
  // directory is fresh(), commit() writes that format later.
  Result<void> markEncrypted();
  // Undoes prepare() and clears the directory.
  void discard();

 private:
  explicit DataDirectory(std::string path) : path_(std::move(path)) {}
  [[nodiscard]] std::string at(const char* name) const { return path_ + "/" + name; }
  Result<void> lock();
  [[nodiscard]] Result<void> checkEmpty() const;
  Result<void> readFormat();
  Result<void> raiseFormat(int format);
  void clear();

  std::string path_;
  Uuid cluster_;
  bool fresh_ = true, madeDirectory_ = false, prepared_ = false;
  int format_ = kDirectoryFormat;
  int lockFd_ = -1;
};

}  // namespace cairn::mds
