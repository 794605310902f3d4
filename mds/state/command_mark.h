// Identifies a state of the database by its last command. The command's index alone is not enough:
// after a restore, other commands get the same indices.
#pragma once

#include "common/base/ids.h"

namespace cairn::mds {

struct CommandMark {
  LogIndex index;
  // Command.random. 0 means that the state is unknown: a restore has just changed the database, or
  // an older release wrote it.
  uint64_t random = 0;
  bool operator==(const CommandMark&) const = default;
};

}  // namespace cairn::mds
