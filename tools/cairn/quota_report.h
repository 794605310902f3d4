// Prints quotas as a table or as JSON, for `cairn quota`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/core/quota_usage.h"

namespace cairn::tools::quota {

struct Line {
  client::QuotaUsage usage;
  bool ofOwner = false;
  // Empty if the quota of a user or a group applies to the whole filesystem.
  std::string dir = {};
  bool isScope = false;                            // true if users or groups have quotas in `dir`
  std::optional<client::QuotaUsage> subdirs = {};  // the default for the subdirectories of `dir`
};

// Requires: `lines` does not mix quotas of directories with quotas of users or groups.
void printReport(std::vector<Line> lines, bool json);

}  // namespace cairn::tools::quota
