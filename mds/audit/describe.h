// From a command to its audit records. Part of the state machine, and as deterministic. One thread.
#pragma once

#include "common/audit/record.h"
#include "common/schema/mds.capnp.h"

namespace cairn::mds {

struct State;

// Called before the command is executed, while the old names and rights are there. Housekeeping
// gives no records. Errors are those of the database; a malformed command throws kj::Exception.
Result<std::vector<audit::Record>> describeCommand(State& state, schema::Command::Reader command);

// Called afterwards: appends them to the trail, unless the outcome asks for another try.
void recordOutcome(State& state, std::vector<audit::Record> records, Errc outcome);

}  // namespace cairn::mds
