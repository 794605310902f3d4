// `cairn cp --delete`: removes the entries of the target that the source lacks. This runs before
// the copy, to free space and names for it. A removal changes the attributes of its directory; the
// copy corrects them afterwards.
//
// An entry is removed only if a lookup in the source gives ENOENT, or if only one side has a
// directory under its name. Any other error in the source keeps the entry.
#pragma once

#include <set>

#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/bulk/copy_ends.h"

namespace cairn::tools::bulk {

struct Pruned {
  uint64_t deleted = 0, errors = 0;
  // For a dry run, which removes nothing: the relative paths of the source at which the copy must
  // treat the target's entry as removed. A real run removes that entry because only one side has a
  // directory there, or because the target ignores case and has "A" where the source has "a".
  std::set<std::string> replaced;
};

// Prints and counts the errors of single entries. Those do not fail the call. If the call does
// return an error, it has changed nothing.
Result<Pruned> pruneTarget(const CopyOptions& options, const CopyEnds& ends,
                           const ChangeSink& onChange);

}  // namespace cairn::tools::bulk
