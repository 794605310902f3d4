// Resolves paths as path_resolution(7) describes, with Context::root as both the root and the
// working directory. A path cannot lead into a view: only the code that implements the view may
// access the files stored in it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/api/context.h"
#include "client/api/outcome.h"
#include "client/core/filesystem.h"

namespace cairn::api {

// ESTALE means that an inode was removed or replaced after its lookup. Like the kernel, the library
// then resolves the path again.
constexpr int kPathTries = 64;

// Selects when to follow a symbolic link that is the last component of a path.
enum class Follow : uint8_t {
  kAlways,
  kIfSlash,      // lstat(2): "link/" means the target
  kUnlessSlash,  // O_CREAT
  kNever,        // calls that add or remove the name
};

// The result of locate(): a path's last component, and the directories that lead to it.
struct Place {
  // False if the path is "/", or ends in "." or "..".
  [[nodiscard]] bool named() const { return !name.empty() && name != "." && name != ".."; }
  // Requires: named().
  [[nodiscard]] InodeId parent() const { return directories.back().ino; }

  std::vector<client::Attr> directories;  // from the root down
  std::string name;
  std::optional<client::Attr> attr;  // empty if the name does not exist
  bool slash = false;                // a slash follows the name
};

// The last component need not exist.
Task<Outcome<Place>> locate(Context& c, const char* path, Follow follow);
// Fails if the name is missing, or has a trailing slash and is not a directory.
Outcome<client::Attr> existing(const Place& place);
Task<Outcome<client::Attr>> resolve(Context& c, const char* path, Follow follow);
Outcome<> refuseView(const client::Attr& attr);

}  // namespace cairn::api
