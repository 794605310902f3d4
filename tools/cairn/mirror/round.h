// A *round* is one update of a mirror's target from its source (README.md). This file implements
// the part of the source, or of a relay.
#pragma once

#include "tools/cairn/mirror/link.h"
#include "tools/cairn/mirror/routes.h"

namespace cairn::tools::mirror {

// What a round has done. The fields are filled in even if the round fails.
struct Attempt {
  // True if the round continued an interrupted round. It then sends the snapshot of that earlier
  // round, which lacks the source's later changes.
  bool resumed = false;
  // Set if the round chose a snapshot that another target has or is receiving. The value is the age
  // of that snapshot at the round's start.
  std::optional<Duration> sharedAge = {};
  uint64_t sentBytes = 0;
  std::string unfinished = {};  // the resumed snapshot, if the next round would resume it again
};

// Brings the target up to date. Returns the name of the snapshot that was sent, or "" if nothing
// had changed. When the call returns, the sent snapshot is durable on the target. If `mayShare` is
// true and another target has or is receiving a newer snapshot than this target, a source sends
// that snapshot instead of taking a new one.
// Requires: the caller has locked the byte `route.notes.ownByte()` of `ledger`.
Task<Result<std::string>> sendRound(Ledger& ledger, Link& link, std::string mirrorId, Route route,
                                    bool mayShare, Attempt& attempt);

}  // namespace cairn::tools::mirror
