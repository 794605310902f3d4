// A process's user and group ids. Views and the WebDAV server use them to check permissions,
// because no kernel does that for them.
#pragma once

#include <optional>
#include <vector>

#include "client/core/caller.h"

namespace cairn::client {

// Supplementary groups. Null if they are not known.
using Groups = std::optional<std::vector<uint32_t>>;
// Looks up the groups of a process, which is costly. Requires: the process is waiting for the reply
// to its request.
using GroupsOf = Groups (*)(const Caller&);

struct Credentials {
  Caller caller;
  Groups groups;
};

}  // namespace cairn::client
