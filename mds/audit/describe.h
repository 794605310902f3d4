// Turns a command into its audit records. Part of the state machine, so it must be deterministic.
// One thread.
#pragma once

#include "common/audit/record.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

struct State;

// Call before the command is executed, while the old names and permissions still exist.
// Routine commands, such as the allocation of chunks, produce no records. Errors are those of the
// database; a malformed command throws kj::Exception.
Result<std::vector<audit::Record>> describeCommand(State& state, schema::Command::Reader command);

// Call after the command. Appends the records to the trail, unless `outcome` is retryable.
void recordOutcome(State& state, std::vector<audit::Record> records, Errc outcome);

}  // namespace cairn::mds
