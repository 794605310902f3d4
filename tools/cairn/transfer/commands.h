// Implements `cairn snapshot send`, `receive`, `clone` and `rollback`. See cairn-send(7).
#pragma once

#include "tools/cairn/transfer/new_tree.h"
#include "tools/cairn/transfer/stream_io.h"

namespace cairn::tools::transfer {

// The arguments of a command.
struct Request {
  Directory dir;                     // send, clone, rollback: the directory that has the snapshot
  std::string name;                  // send, clone, rollback: the name of the snapshot
  std::optional<std::string> since;  // send: the name of the base
  Destination to;                    // receive, clone: the place of the copy
};

Task<Result<void>> sendSnapshot(Site& site, const Request& request);
Task<Result<void>> receiveSnapshot(Site& site, const Request& request);
Task<Result<void>> cloneSnapshot(Site& site, const Request& request);
Task<Result<void>> rollBackToSnapshot(Site& site, const Request& request);

// Like sendSnapshot(), but writes the stream to `sink`.
Task<Result<void>> writeStream(Site& site, const Request& request, ByteSink sink);
// Applies a full stream to the empty directory `tree`, and takes the stream's snapshot.
// Requires: input.start() was called.
Task<Result<void>> fillFromStream(Site& site, StreamInput& input, Directory tree);

}  // namespace cairn::tools::transfer
