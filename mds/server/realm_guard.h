// Keeps the requests of a *confined* key inside its realm (README.md, cairn-keys(7)). One reactor
// thread; nothing here waits.
//
// Each request is checked once, before it runs. The result stays valid even if the request then
// waits, because inodes never leave their realm and inode numbers are never reused.
#pragma once

#include "mds/state/state_machine.h"

namespace cairn::mds {

// Errors: kAccess if the request names an inode outside `realm`, kPermission if the request
// concerns the whole cluster, kStale if the request asks about an inode that does not exist.
Result<void> checkInRealm(StateMachine& state, InodeId realm, schema::MdsRequest::Reader request);

}  // namespace cairn::mds
