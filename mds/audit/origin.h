// Where a request comes from: the calling process, and the peer's address and key. For
// the audit trail, write() copies these values into the command that the MDS logs for the request.
#pragma once

#include <string>

#include "common/base/result.h"
#include "common/schema/mds.capnp.h"
#include "common/wire/credential.h"

namespace cairn::mds {

// `caller` points into the request, so an Origin is valid only while the request exists. A
// default-constructed Origin means that the leading MDS issued the command itself.
struct Origin {
  // The room that write() needs in a command under construction (Draft in mds/server/proposer.h),
  // in 8-byte words.
  static constexpr size_t kWords = 72;

  schema::Caller::Reader caller = {};
  std::string peer = {};  // HOST:PORT of the connection
  KeyId key = {};         // the client key that the connection has proved

  // Requires: checkCaller() has passed.
  void write(schema::Command::Builder command) const;
};

// Checks the sizes in `caller`. Errors: kInvalid if the process name, the host name or the whole
// structure is too long. A malformed message throws kj::Exception.
Result<void> checkCaller(schema::Caller::Reader caller);

}  // namespace cairn::mds
