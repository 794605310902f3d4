// Checks the invariants of the trash (README.md), for StateMachine::verify().
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

// Errors: kCorrupt, for the first broken invariant.
Result<void> verifyTrash(State& state);

}  // namespace cairn::mds
