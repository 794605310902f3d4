// Directories that show data as files. A directory with the extended attribute user.cairn.kind is a
// view: its data lies in ordinary files in the hidden directory `.cairn`, and an engine (engine.h)
// derives the files that people see. README.md has the rules.
#pragma once

#include <memory>
#include <string_view>

#include "client/core/filesystem.h"

namespace cairn::client {

// The attribute that makes an empty directory a view. Its value is the kind and the version of the
// kind's format: "timeseries 2". Setting the value to "" removes the view and its data.
// Removing the attribute fails with kPermission.
inline constexpr std::string_view kViewMark = "user.cairn.kind";
// The filesystem's root directory has one extended attribute for each view, so that tools can find
// all views. Its name is this prefix, followed by the inode number of the view's directory.
inline constexpr std::string_view kViewRecord = "trusted.cairn.view.";

// Wraps `below` and shows its views. Calls for ordinary files and directories are passed to
// `below`. One reactor thread.
std::unique_ptr<Filesystem> withViews(Env& env, std::unique_ptr<Filesystem> below);

}  // namespace cairn::client
