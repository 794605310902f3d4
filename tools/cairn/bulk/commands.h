// The commands for whole trees. They work through a mount, with the caller's permissions and
// without a key. After an error, a command prints it to standard error and continues with the
// remaining files. Each function returns its command's exit code.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

namespace cairn::tools::bulk {

struct UsageOptions {
  std::vector<std::string> paths;
  size_t depth = 1;
  size_t top = 10;  // 0: all
  bool fast = false;
  bool json = false;
};
int showUsage(const UsageOptions& options);
enum class UsageBy { kUser, kGroup, kAge, kAccess, kSize, kType };
// Ignores `depth` and `fast`.
int showBreakdown(const UsageOptions& options, UsageBy by);

struct RemovalOptions {
  std::vector<std::string> paths;
  bool recursive = false, force = false;
};
int removeTrees(const RemovalOptions& options);

struct CopyOptions {
  std::string source, target;
  std::vector<std::string> excluded;  // patterns
  std::optional<uint64_t> maxDelete;
  bool deletes = false, dryRun = false, verify = false, json = false;
};
// A dry run calls this for each change, with "copy", "update" or "delete" and the target's path.
// The calls do not overlap.
using ChangeSink = std::function<void(const char* action, const std::string& path)>;
// Either side may be on any filesystem.
int copyTree(const CopyOptions& options);

struct WarmingOptions {
  std::vector<std::string> paths;
  std::string from;  // a file with more paths, one a line; "-" is standard input
  bool json = false;
};
int warmCache(const WarmingOptions& options);

}  // namespace cairn::tools::bulk
