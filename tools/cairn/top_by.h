// `cairn top --by`: the load of all clients by user, process, job, file or directory.
#pragma once

#include "tools/cairn/command.h"

namespace cairn::tools {

struct TopOptions {
  Target target;
  bool json = false;
  unsigned interval = 2, count = 0;
  std::string by, sort = "requests";
};

// The values of --by, in the order of schema::LoadBy.
inline const std::vector<std::string> kTopGroupings = {"user", "process", "job", "file", "dir"};

// Shows `count` updates; 0 means no limit. Returns the exit code.
int topBy(const TopOptions& options, bool terminal, unsigned count);

}  // namespace cairn::tools
