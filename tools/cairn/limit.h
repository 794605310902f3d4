// The rate limits of a running mount, for `cairn limit` and `cairn why`, and the flags that set
// limits.
#pragma once

#include <optional>
#include <string>

#include "client/core/rate_limits.h"
#include "tools/cairn/command.h"

namespace cairn::tools {

// Limits as they were given on the command line.
struct LimitFlags {
  std::optional<std::string> read, write, iops;
  [[nodiscard]] bool any() const { return read || write || iops; }
  // Parses the flags. Each limit that was not given gets the value `otherwise`. Errors: kInvalid.
  [[nodiscard]] Result<client::RateLimits> parse(uint64_t otherwise) const;
};
// Adds --read, --write and --iops, each with `suffix` appended to its name.
void addLimitFlags(CLI::App& command, LimitFlags& flags, const std::string& suffix);

// A limit for which requests are waiting.
struct LimitWait {
  std::string limit;  // "read", "write" or "iops"
  uint64_t perSec = 0, waiting = 0;
  std::string text;
};
// Asks the mount at `point`. The result is empty if the mount does not answer within `patience`.
std::vector<LimitWait> limitWaitsOf(const std::string& point, Duration patience);

void addLimitCommand(CLI::App& app, int& exitCode);

}  // namespace cairn::tools
