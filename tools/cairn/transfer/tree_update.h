// Changes an existing directory in place. A snapshot always holds the previous state of the
// directory, so an interruption loses nothing.
#pragma once

#include "tools/cairn/transfer/ledger.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// A rollback saves the present state as a snapshot. The name of that snapshot starts with this
// prefix.
inline constexpr const char* kKeptPrefix = "before-rollback-";

// How a directory differs from one of its snapshots.
struct Change {
  std::string path = {};        // of one changed entry; empty if there is none
  bool onlyLifted = false;      // protection flags were cleared, and nothing else has changed
  bool seals = false;           // the seal of a write-once file differs; that is no change
  Result<void> noNewFlag = {};  // fails if an entry has a flag that it lacks in the snapshot

  [[nodiscard]] bool allowsReceive() const { return path.empty() || onlyLifted; }
};

Task<Result<Change>> findChange(Ledger& ledger, Snapshot snapshot);

// Restores the protection flags that were cleared since `snapshot`. Skips each entry that also has
// other changes.
Task<Result<void>> restoreFlags(Ledger& ledger, Snapshot snapshot);

// Undoes a partly received stream whose base is `base`: rolls the directory back to that snapshot.
// Errors: kBusy if the directory differs from `base` for another reason.
Task<Result<void>> undoUnfinished(Ledger& ledger, Snapshot base);

// A mirror repeats a kAutomatic rollback until it has room. An attempt removes its new snapshot
// again if only earlier attempts have changed the directory since the last saved state.
enum class Rollback { kManual, kAutomatic };

// Makes the directory equal to `snapshot`. If the two differ, first saves the present state as a
// new snapshot, and prints the new snapshot's name.
Task<Result<void>> rollBackTree(Ledger& ledger, Snapshot snapshot,
                                Rollback kind = Rollback::kManual);

// Applies a stream to the directory, and takes the snapshot that the stream names.
// Requires: input.start() was called. Errors: kBusy if the directory has changed since `base`.
Task<Result<void>> updateTree(Ledger& ledger, Snapshot base, StreamInput& input);

}  // namespace cairn::tools::transfer
