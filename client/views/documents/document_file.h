// Reads and writes whole files in the filesystem that stores a *collection*, which is a directory
// of JSON documents. One reactor thread.
#pragma once

#include <map>

#include "client/core/credentials.h"
#include "client/core/filesystem.h"

namespace cairn::client::views::documents {

// The attributes that a new version of a document gets.
struct Metadata {
  uint32_t mode = 0, uid = 0, gid = 0, umask = 0;
  // If true, the attributes are set exactly as given. If false, the usual rules for a new file
  // apply, so the file may inherit the directory's group and default ACL.
  bool exact = false;
  std::map<std::string, std::string> xattrs = {};
  std::optional<int64_t> mtimeNs = {};
  std::pair<InodeId, int64_t> source = {};  // the inode that these values came from, and its ctime
};

struct Content {
  Attr attr;
  std::string text;
  Metadata metadata;  // as metadataOf() returns it
};

// Returns the file's metadata, with `exact` true. The result has no mtime and no privileges
// (set-user-ID, capabilities).
Task<Result<Metadata>> metadataOf(Filesystem& fs, InodeId ino);
// Reloads `metadata` from the file `ino`, but keeps `mtimeNs`. Reads no extended attributes if
// `metadata` is from this file and the file has not changed since.
Task<Result<void>> refreshMetadata(Filesystem& fs, InodeId ino, Metadata& metadata);
// Gives `file` exactly the owner, the mode and the extended attributes of `wanted`.
Task<Result<void>> makeExact(Filesystem& fs, Attr file, const Metadata& wanted, Caller caller);

Task<Result<std::string>> readRange(Filesystem& fs, std::shared_ptr<Handle> file, uint64_t offset,
                                    uint64_t length, Reading how = {.quiet = true});
// Errors: kStale if the file is gone, kTooBig if it is too large for a document.
Task<Result<Content>> readFile(Filesystem& fs, InodeId ino, Caller caller = {});
// Returns nullopt if `directory` has no entry `name`. Errors: kInvalid if the entry is not a
// regular file; kTooBig as for readFile().
Task<Result<std::optional<Content>>> readNamed(Filesystem& fs, InodeId directory, std::string name,
                                               Caller caller = {});

// Writes `text` durably into `file`, a file without a name (as with O_TMPFILE). If `file.handle` is
// null, first creates such a file in `directory` and assigns it to `file`. The caller must release
// the handle, even after an error.
Task<Result<void>> writeUnnamed(Env& env, Filesystem& fs, InodeId directory, std::string_view text,
                                const Metadata& metadata, Caller caller, Filesystem::Opened& file);

// True if users other than its owner can write to the directory.
inline bool isShared(const Attr& directory) {
  return (directory.mode & (S_IWGRP | S_IWOTH)) != 0;
}

// True if `user` has the permission `right` (R_OK or W_OK) on `file`. The view opens files with the
// rights of the mount, not those of `user`. For some requests, the kernel checks the user's
// permission only on the collection, not on `file`. The view must call this function for those
// requests.
bool mayAccess(const Credentials& user, const Metadata& file, uint32_t right);

// Calls `job(i)` for each i from 0 to count - 1, several calls at a time. Stops at the first error,
// and returns that error.
Task<Result<void>> forEach(Reactor& reactor, size_t count,
                           std::function<Task<Result<void>>(size_t)> job);

}  // namespace cairn::client::views::documents
