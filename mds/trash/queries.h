// Answers the requests that read the trash (mds.capnp). Each reply is one page.
#pragma once

#include "common/wire/message.h"
#include "mds/state/state_machine.h"

namespace cairn::mds {

// Errors: kNotFound (see TrashTable::checkReach), kStale.
Result<OutMessage> listTrash(StateMachine& state, schema::TrashList::Reader request, uint32_t user);
Result<OutMessage> listTrashBins(StateMachine& state, InodeId after);

}  // namespace cairn::mds
