// Where a view keeps its data: the hidden directory `.cairn`.
#pragma once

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

Task<Result<Attr>> findOrMakeDirectory(Filesystem& fs, InodeId parent, std::string name,
                                       uint32_t mode, Maker owner);

// Returns all entries of a directory except "." and "..".
Task<Result<std::vector<DirEntry>>> namesIn(Filesystem& fs, InodeId directory);

}  // namespace cairn::client::views
