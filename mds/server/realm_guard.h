// Keeps the requests of a *confined* key inside its realm (README.md, cairn-keys(7)). One reactor
// thread; nothing here waits.
//
// One check before a request is enough, even if the request then waits. The reason is that an inode
// never leaves its realm, and its number is never used again.
#pragma once

#include "common/cluster/client_keys.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

// Errors: kAccess if the request names an inode outside `realm`, kPermission if it concerns the
// whole cluster, kStale if it asks about an inode that does not exist.
Result<void> checkInRealm(StateMachine& state, InodeId realm, schema::MdsRequest::Reader request);

// Adds a permit for each chunk in the reply. Requires: the request has passed checkInRealm().
void addPermits(const ClientKey& key, schema::MdsReply::Builder reply);

}  // namespace cairn::mds
