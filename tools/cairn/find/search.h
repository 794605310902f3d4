// `cairn find`: walks trees by asking the MDS for directory listings. A walk through the mount
// would recall the lease of each file that is being written. The MDS's listings for tiering are not
// used, because they lack owners and special files.
#pragma once

#include "tools/cairn/command.h"
#include "tools/cairn/find/entry.h"
#include "tools/cairn/find/options.h"
#include "tools/tierd/link.h"

namespace cairn::tools::finder {

// Lets another command work on the matches of a search.
class MatchHandler {
 public:
  virtual ~MatchHandler() = default;
  // Runs for many matches at once. The result says whether to call report() for this one.
  virtual Task<Result<bool>> act(tiering::Link& link, const Entry& match) = 0;
  // May block. The search calls it only while none of its requests is in progress.
  virtual void report(const Entry& match) = 0;
};

// Prints the matches, unless there is a handler. The arguments must outlive the task.
Task<Result<void>> findFiles(Env& env, const FindOptions& options, MatchHandler* handler = nullptr);

}  // namespace cairn::tools::finder
