// `cairn trash ls`, `restore` and `purge`. Each acts on one path, and prints its result.
#pragma once

#include <optional>
#include <string>

#include "common/base/result.h"

namespace cairn::tools::trash {

struct Selection {
  std::optional<int64_t> sinceNs, beforeNs;  // limits on the time of the removal
  std::optional<uint64_t> id;
  std::optional<std::string> newName;  // restore
  bool all = false, json = false;      // ls
};

Result<void> listFiles(const std::string& path, const Selection& selection);
Result<void> restoreFiles(const std::string& path, const Selection& selection);
Result<void> purgeFiles(const std::string& path, const Selection& selection);

}  // namespace cairn::tools::trash
