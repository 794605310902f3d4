// The delegation tokens that were canceled. They are noted in the filesystem, so all gateways know
// them; README.md has the format. One reactor thread. Each argument must outlive the call.
#pragma once

#include "client/core/filesystem.h"
#include "tools/gateway/hdfs/exceptions.h"
#include "tools/gateway/hdfs/pass.h"

namespace cairn::hdfs {

Task<Outcome<bool>> isCanceled(client::Filesystem& fs, const Pass& token);
// Durable when it returns. Succeeds also if the token is canceled already.
Task<Outcome<void>> noteCanceled(client::Filesystem& fs, const Pass& token,
                                 const client::Caller& caller);
// Removes up to 8 notes whose tokens have expired. noteCanceled() adds only one note, so expired
// notes do not pile up if each cancellation also calls this function.
Task<Result<void>> forgetExpired(client::Filesystem& fs, const client::Caller& caller);

}  // namespace cairn::hdfs
