// The part of StateMachine::verify() that concerns quotas.
#pragma once

#include "mds/state/state.h"

namespace cairn::mds {

// Compares the quotas with all inodes and names. Returns the first broken invariant as an error.
Result<void> verifyQuotas(State& state);

}  // namespace cairn::mds
