// Where a request comes from: the calling process, and the address of the connection's peer.
// write() copies both into the command, for the audit trail.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

// Valid as long as the request exists. A default Origin stands for the leader itself.
struct Origin {
  // The room that write() needs in a Draft (mds/server/proposer.h), in 8-byte words.
  static constexpr size_t kWords = 72;

  schema::Caller::Reader caller = {};
  std::string peer = {};  // HOST:PORT of the connection

  // Requires: checkCaller() has passed.
  void write(schema::Command::Builder command) const;
};

// kInvalid if a text is too long. A malformed message throws kj::Exception.
Result<void> checkCaller(schema::Caller::Reader caller);

}  // namespace cairn::mds
