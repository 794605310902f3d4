// A *round* is one update of a mirror's target from its source (README.md). This file implements
// the part of the source, or of a relay.
#pragma once

#include "tools/cairn/mirror/link.h"
#include "tools/cairn/mirror/routes.h"

namespace cairn::tools::mirror {

// What a round has done, also if it has failed.
struct Attempt {
  bool resumed = false;  // it continued an earlier round, so it lacks the changes since then
  // Set if it chose the snapshot of another target: the age of that snapshot at the round's start.
  std::optional<Duration> sharedAge = {};
  uint64_t sentBytes = 0;
  std::string unfinished = {};  // the resumed snapshot, if the next round would resume it again
};

// Brings the target up to date. Returns the name of the snapshot that was sent, or "" if nothing
// had changed. When the call returns, the sent snapshot is durable on the target. Requires: the
// caller has locked the byte of the route's notes. With `mayShare`, a source prefers the snapshot
// of another target to a new one.
Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId, Route route,
                                    bool mayShare, Attempt& attempt);

}  // namespace cairn::tools::mirror
