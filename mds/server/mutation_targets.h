// Which names and inodes a mutation concerns. These functions read only the request.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// The names that a mutation adds, removes or replaces. `victim` is the name whose inode may lose
// its last link.
struct Names {
  std::vector<std::string> keys;  // of NameLocks, sorted, each once
  struct Name {
    InodeId parent;
    std::string_view name;
  };
  std::optional<Name> victim;
  std::optional<Name> moved;  // rename: the source
  std::optional<Name> exchanged;
};
Names namesOf(schema::Mutation::Reader m);

// The inodes whose attributes or names a mutation changes, as far as the request names them.
// `directory` gains or loses an entry. `otherDirectory` is the target directory of a rename.
struct Changed {
  InodeId directory, otherDirectory, inode;
};
Changed changedBy(schema::Mutation::Reader m);

// Checks two rules: snapshots are read-only, and the name `.snap` is reserved in every directory.
// The state machine cannot check these rules, because it may replay the log of an older release
// that had neither rule.
Result<void> checkNotInView(schema::Mutation::Reader m);

}  // namespace cairn::mds
