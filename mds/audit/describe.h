// Turns a command of the MDS's log into its audit records. This code is part of the state machine,
// so it must be deterministic. One thread.
#pragma once

#include "common/audit/record.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

struct State;

// Call before the command is executed, while the old names and permissions still exist. Routine
// commands, such as the allocation of chunks, produce no records. Fails if the database reports an
// error. A malformed command throws kj::Exception.
Result<std::vector<audit::Record>> describeCommand(State& state, schema::Command::Reader command);

// Call after the command is executed. Appends the records, with the command's `outcome`, to the
// audit trail. Appends nothing if `outcome` is a retryable error.
void recordOutcome(State& state, std::vector<audit::Record> records, Errc outcome);

}  // namespace cairn::mds
