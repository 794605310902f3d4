// The hooks through which a mount passes its state to the program that takes the mount over, in a
// reload or a restart (README.md).
#pragma once

#include <capnp/message.h>

#include <functional>

#include "common/base/result.h"
#include "common/reactor/task.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

struct SuccessorHooks {
  // Tests in advance whether the new program can take over. The mount serves meanwhile.
  std::function<Task<Result<void>>()> check;
  // Keeps the state and a duplicate of the descriptor for the new program. Once this call
  // succeeds, the handover cannot be undone.
  std::function<Result<void>(capnp::MessageBuilder& state, int fuseFd)> keep;
  // Gives the state for a restart to the *keeper*: the parent process that starts a new mount
  // process after a crash. The keeper also gets duplicates of the descriptors that `state` lists.
  std::function<void(capnp::MessageBuilder& state)> deposit;
};

}  // namespace cairn::client
