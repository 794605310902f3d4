// `cairn dedupe`: walks trees, has tools/tierd find and replace their duplicates, and reports.
#pragma once

#include <string>
#include <vector>

#include "tools/cairn/command.h"

namespace cairn::tools {

struct DedupeOptions {
  std::vector<std::string> paths;
  Target target;  // only the key is used; `paths` determine the cluster
  uint64_t minBytes = 16 * kKiB;
  uint32_t minAgeSec = 0;
  unsigned sharePercent = 10;
  bool dryRun = false, summary = false, json = false;
};

// The references must outlive the task.
Task<Result<void>> dedupe(Env& env, const DedupeOptions& options);

}  // namespace cairn::tools
