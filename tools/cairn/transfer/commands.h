// Implements `cairn snapshot send`, `receive`, `clone` and `rollback`. See cairn-send(7).
#pragma once

#include "tools/cairn/transfer/new_tree.h"
#include "tools/cairn/transfer/stream_io.h"
#include "tools/cairn/transfer/tree_changes.h"

namespace cairn::tools::transfer {

// The arguments of a command.
struct Request {
  Directory dir;                     // send, clone, rollback: the directory that has the snapshot
  std::string name;                  // send, clone, rollback: the name of the snapshot
  std::optional<std::string> since;  // send: only the changes since this snapshot are sent
  Destination to;                    // receive, clone: the place of the copy
  std::optional<ResumePoint> resume = {};    // send: only the rest is sent; implies `since`
  uint64_t rateBytesPerSec = 0;              // send; 0 is no limit
  bool showsProgress = false;                // send
  bool printsToken = false, aborts = false;  // receive: instead of reading a stream
};

Task<Result<void>> sendSnapshot(Site& site, const Request& request);
Task<Result<void>> receiveSnapshot(Site& site, const Request& request);
Task<Result<void>> cloneSnapshot(Site& site, const Request& request);
Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request);

// Like sendSnapshot(), but writes the stream to `sink`.
// Errors: kStale if `request.resume` does not fit the snapshots.
Task<Result<void>> writeStream(Site& site, const Request& request, ByteSink sink,
                               Coverage& coverage);
// Applies a full (not incremental) stream to the tree of `stage`, and returns that tree. Takes a
// snapshot of the tree, with the name and id that the stream gives.
// Requires: input.start() was called.
Task<Result<Directory>> fillFromStream(StreamInput& input, Stage stage);

}  // namespace cairn::tools::transfer
