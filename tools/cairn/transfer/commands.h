// Implements `cairn snapshot send`, `receive`, `clone` and `rollback`. See cairn-send(7).
#pragma once

#include "tools/cairn/transfer/new_tree.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// The arguments of a command.
struct Request {
  Directory dir;                     // send, clone, rollback: the directory that has the snapshot
  std::string name;                  // send, clone, rollback: the name of the snapshot
  std::optional<std::string> since;  // send: only the changes since this snapshot are sent
  Destination to;                    // receive, clone: the place of the copy
};

Task<Result<void>> sendSnapshot(Site& site, const Request& request);
Task<Result<void>> receiveSnapshot(Site& site, const Request& request);
Task<Result<void>> cloneSnapshot(Site& site, const Request& request);
Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request);

// Like sendSnapshot(), but writes the stream to `sink`.
Task<Result<void>> writeStream(Site& site, const Request& request, ByteSink sink);
// Applies a full (not incremental) stream to the empty directory `tree`. Then takes a snapshot of
// `tree`, with the name and id that the stream gives.
// Requires: input.start() was called.
Task<Result<void>> fillFromStream(Site& site, StreamInput& input, Directory tree);

}  // namespace cairn::tools::transfer
