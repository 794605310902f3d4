// Operations on paths, as a kernel would send them to a mount: each name is looked up first.
#pragma once

#include <string>

#include "client/core/filesystem.h"

namespace cairn::sim::test {

struct PathStep {
  enum Kind : uint8_t {
    kMkdir,
    kWrite,
    kSymlink,
    kLink,
    kRename,
    kUnlink,
    kRmdir,
    kChmod,
    kChown,
    kTouch,
    kList,
    kSync
  };
  Kind kind;
  std::string path = {};
  std::string other = {};  // the new name, the contents, or the symlink's target
  uint32_t number = 0755;  // the mode or the owner
};

// A path has up to three components, each named a, b, c or d. Thus steps often meet existing files.
PathStep randomStep(Random& random);
// Paths are relative to `top`.
Task<Result<void>> takeStep(Env& env, client::Filesystem& fs, InodeId top, PathStep step);
Task<Result<client::Attr>> statPath(client::Filesystem& fs, InodeId top, std::string path);

enum class TreeFacts : uint8_t {
  kStat,      // all attributes but the atime. Finds only the names a to d, and needs only lookups.
  kContents,  // the facts that are equal in a copy of the tree
};
// One line for each path.
Task<Result<std::string>> describeTree(client::Filesystem& fs, InodeId top, TreeFacts facts,
                                       std::string path = {});

}  // namespace cairn::sim::test
