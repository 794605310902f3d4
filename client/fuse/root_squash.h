// The option `root_squash`: the mount checks and makes root's changes with another user's ids. The
// kernel lets root pass all permission checks, so the mount repeats the checks for that user. One
// reactor thread.
//
// Reading is not checked. To check it, the mount would have to refuse lookups. But after a failed
// lookup the kernel invalidates the name for all users (edge.h says why that does harm).
#pragma once

#include "client/fuse/edge.h"

namespace cairn::client {

// True if root has sent the request, and it changes something or opens a file for writing.
[[nodiscard]] bool isChangeByRoot(std::string_view request);

// Puts the ids of `user` into a request for which isChangeByRoot() is true, and checks that `user`
// may make the change. Errors: kAccess or kPermission, as the kernel would give them to that user.
Task<Result<void>> squashRequest(FuseEdge& edge, LocalUser user, std::string& request);

}  // namespace cairn::client
