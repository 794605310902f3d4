// Parses the options of "-o". The options are declared in option_table.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::client {

struct GivenOptions {
  unsigned long flags = 0;            // MS_* of mount(2)
  std::vector<std::string> fuse;      // for libfuse, not escaped
  std::vector<std::string> settings;  // client.KEY=VALUE
  std::string configFile;
  std::optional<Duration> retry;
  bool background = false, syncClose = false, views = true;
};

// Each of `lists` is "a,b,..."; a comma inside double quotes does not end an option. A later option
// wins.
// Errors: kInvalid for a wrong value. An unknown option is kInvalid too, unless `tolerant` is set.
Result<GivenOptions> parseMountOptions(const std::vector<std::string>& lists, bool tolerant);

// The argument of libfuse's "-o" for a mount of `source`.
std::string fuseOptions(const GivenOptions& given, const std::string& source, bool byRoot);

}  // namespace cairn::client
