// The keys that identify the gateway to SSH clients, and the algorithms that it offers.
#pragma once

#include <memory>

#include "common/base/result.h"

struct ssh_bind_struct;

namespace cairn::sftp {

using HostKeys = std::shared_ptr<ssh_bind_struct>;

// Reads a file of one or more private keys. Errors: kInvalid; kAccess if other users can read it.
Result<HostKeys> loadHostKeys(const std::string& path);

}  // namespace cairn::sftp
