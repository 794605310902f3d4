// The ids of a process, for the checks of rights that an engine makes itself.
#pragma once

#include <optional>
#include <vector>

#include "client/core/caller.h"

namespace cairn::client::views {

// Supplementary groups. Null if they are not known.
using Groups = std::optional<std::vector<uint32_t>>;
// Costly. Requires: the process is waiting for the reply to its request.
using GroupsOf = Groups (*)(const Caller&);

struct Credentials {
  Caller caller;
  Groups groups;
};

}  // namespace cairn::client::views
