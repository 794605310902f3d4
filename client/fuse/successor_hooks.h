// How a reload (README.md) reaches the program that takes the mount over.
#pragma once

#include <capnp/message.h>

#include <functional>

#include "common/base/result.h"
#include "common/reactor/task.h"
#include "common/schema/handover.capnp.h"

namespace cairn::client {

struct SuccessorHooks {
  // Fails if that program could not take over. The mount serves meanwhile.
  std::function<Task<Result<void>>()> check;
  // Keeps the state and a duplicate of the descriptor for that program. Success is final.
  std::function<Result<void>(capnp::MessageBuilder& state, int fuseFd)> keep;
};

}  // namespace cairn::client
