// Attributes the commands of a user key to its user, and checks their permissions (README.md).
#pragma once

#include "common/cluster/client_keys.h"
#include "mds/ops/context.h"

namespace cairn::mds {

// Replaces the ids that the client has claimed with those of `user`. The leader calls this before
// it logs the command.
void attributeTo(const KeyUser& user, schema::Command::Builder command);
// The room that attributeTo() needs in the command, in 8-byte words.
inline constexpr size_t kAttributionWords = KeyUser::kMaxGroups / 2;

// Checks the permissions for `ctx.command()`, just before it runs. This is part of the state
// machine, so see kCommandRules before you change a result.
// Errors: kAccess or kPermission, as Linux chooses them. kStale, kNotDirectory or kNotFound if the
// command would fail in that way.
Result<void> checkChangeBy(const KeyUser& user, OpContext& ctx);

}  // namespace cairn::mds
