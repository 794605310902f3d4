// The *keeper* of a mount with the option `restart` is the parent of the mount's process. It holds
// the descriptors that its child has *deposited*, among them /dev/fuse. If the child dies, the
// keeper runs the executable that is among these descriptors, and passes all of them to it
// (client/fuse/README.md).
//
// A reload does not replace the keeper, so this protocol must stay as it is: each message on the
// socket is one byte, and its descriptors replace the previous deposit.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "common/base/result.h"

namespace cairn::tools {

// Forks, and returns nullopt in the child. The parent calls `inKeeper` and becomes the keeper. When
// the mount has ended, the parent returns the code with which it should exit. `arguments` is the
// command line for each restart.
// Requires: the process has one thread.
std::optional<int> forkUnderKeeper(char* const* arguments, const std::function<void()>& inKeeper);

// The first descriptor must be the executable that the keeper runs at a restart. After an error,
// the keeper still has the previous deposit.
Result<void> depositWithKeeper(std::span<const int> descriptors);
// Clears the deposit, so the keeper will not restart this process. Does nothing without a keeper.
void withdrawFromKeeper();
// The deposit, if a keeper has started this program. Otherwise the result is empty.
std::vector<int> inheritedDeposit();
// How often the keeper has restarted this mount. A reload keeps the number.
uint64_t restartsByKeeper();

}  // namespace cairn::tools
