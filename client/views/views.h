// Directories that show data as files. A directory with the extended attribute user.cairn.kind is a
// view. The view's data is stored in ordinary files in its hidden subdirectory `.cairn`. From this
// data, an engine (engine.h) computes the files that users see. README.md has the rules.
#pragma once

#include <memory>
#include <string_view>

#include "client/core/credentials.h"
#include "client/core/filesystem.h"

namespace cairn::client {

// Setting this attribute on an empty directory turns the directory into a view. The value is the
// kind of view and the version of that kind's format, such as "timeseries 2". Setting the value to
// kDeleteView removes the view and its data. An empty value fails with kInvalid, and removexattr(2)
// of the attribute fails with kPermission.
inline constexpr std::string_view kViewMark = "user.cairn.kind";
inline constexpr std::string_view kDeleteView = "delete";
// The filesystem's root directory has one extended attribute for each view, so that tools can find
// the views. The attribute's name is this prefix, followed by the inode number of the view's
// directory. A nested view, which mkdir(2) creates inside another view (Engine::nests()), has no
// such attribute.
inline constexpr std::string_view kViewRecord = "trusted.cairn.view.";

// Wraps `below` and shows its views. Calls for ordinary files and directories are passed to
// `below`. One reactor thread.
std::unique_ptr<Filesystem> withViews(Env& env, std::unique_ptr<Filesystem> below,
                                      GroupsOf groupsOf);

}  // namespace cairn::client
