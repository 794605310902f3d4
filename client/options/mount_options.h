// Parses the options of "-o". The options are declared in option_table.h.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/core/caller.h"
#include "common/base/result.h"
#include "common/base/units.h"

namespace cairn::client {

struct GivenOptions {
  unsigned long flags = 0;            // MS_* of mount(2)
  std::vector<std::string> fuse;      // options for libfuse; fuseOptions() escapes them
  std::vector<std::string> settings;  // client.KEY=VALUE
  std::string configFile;
  std::optional<Duration> retry;
  std::optional<LocalUser> localUser, squashesRootTo;
  bool background = false, syncClose = false, views = true, makesSnapshots = true;
  bool ignoresCase = false, batches = false, parallelWrites = false, relocks = false;
  bool openLocks = false, strictLocks = false;
  bool restarts = false;
};

// Each string in `lists` has the form "a,b,..."; a comma inside double quotes does not end an
// option.
std::vector<std::string> splitOptions(const std::vector<std::string>& lists);

// For `lists`, see splitOptions(). If options conflict, the later one wins.
// Errors: kInvalid for a wrong value. An unknown option is ignored if `tolerant` is set, and
// otherwise gives kInvalid too.
Result<GivenOptions> parseMountOptions(const std::vector<std::string>& lists, bool tolerant);

// Returns the argument of libfuse's "-o" for a mount of `source`. Set `byRoot` if root makes the
// mount. The defaults then let all users access the mount, and enable devices and set-id bits.
std::string fuseOptions(const GivenOptions& given, const std::string& source, bool byRoot);

}  // namespace cairn::client
