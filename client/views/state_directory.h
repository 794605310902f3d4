// Where a view keeps its data: the hidden directory `.cairn`.
#pragma once

#include <sys/stat.h>

#include <string>
#include <string_view>

#include "client/core/filesystem.h"
#include "common/base/reserved_names.h"
#include "common/base/snapshot_inodes.h"

namespace cairn::client::views {

// Values of the extended attribute kViewMark (views.h). Each value gives the kind of view, followed
// by the version of its format.
inline constexpr std::string_view kTimeSeriesKind = "timeseries 2";
inline constexpr std::string_view kDocumentsKind = "documents 1";
inline constexpr std::string_view kKeyValueKind = "kv 1";

inline bool isTimeSeriesKind(std::string_view mark) {
  return mark == kTimeSeriesKind || mark == "timeseries 1";
}

// Returns the owner of the view's `directory`. The files that a view creates for itself get this
// owner.
inline Maker ownerOf(const Attr& directory) {
  return {.uid = directory.uid, .gid = directory.gid, .umask = 0};
}

// Returns the hidden directory of a view. Creates the hidden directory if it is missing.
Task<Result<InodeId>> stateDirectory(Filesystem& fs, Attr directory);

inline constexpr uint32_t kOpenStateMode = 0700;
// The mode of the hidden directory while a rollback or a receive replaces a view's state, or while
// the view is removed. The view is then *closed*: its files are incomplete, and no engine may use
// them.
inline constexpr uint32_t kClosedStateMode = S_ISVTX;

inline bool isClosedState(uint32_t mode) {
  return S_ISDIR(mode) && (mode & (S_ISVTX | ACCESSPERMS)) == kClosedStateMode;
}

// A view is closed before its first file changes. So a reader calls this before its first read, and
// again after each read that could have missed a file. It costs no request while the lease stands.
// Errors: kBusy if the view is closed; kStale if the directory `state` was removed.
Task<Result<void>> checkNotClosed(Filesystem& fs, InodeId state);
Error closedError();

Task<Result<Attr>> findOrMakeDirectory(Filesystem& fs, InodeId parent, std::string name,
                                       uint32_t mode, Maker owner);

// The attribute of the root directory that lists a view for `cairn view ls`.
std::string recordOf(InodeId view);

// A missing name is no error. `levels`: of directories that are emptied.
Task<Result<void>> removeTree(Filesystem& fs, InodeId parent, std::string name, int levels,
                              Caller caller);
// Calls removeTree() for each entry.
Task<Result<void>> removeEntries(Filesystem& fs, InodeId directory, int levels, Caller caller);

// Returns all entries of a directory except "." and "..".
Task<Result<std::vector<DirEntry>>> namesIn(Filesystem& fs, InodeId directory);

}  // namespace cairn::client::views
