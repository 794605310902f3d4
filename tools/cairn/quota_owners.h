// Users and groups as this machine knows them, for `cairn quota`.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "tools/cairn/quota_report.h"

namespace cairn::tools::quota {

// `text` is a number or a name. Requires: `kind` is kUser or kGroup.
Result<QuotaOwner> parseOwner(QuotaOwner::Kind kind, const std::string& text);
std::optional<std::string> ownerName(QuotaOwner owner);

// The usage of this process's user and groups; empty if no user or group has a quota. This call
// asks the mount that contains `path`, and so needs no cluster key.
Result<std::vector<Line>> ownUsage(const std::string& path);

}  // namespace cairn::tools::quota
