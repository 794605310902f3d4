// Turns mount options and the settings of [client] into the Options of a Filesystem.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "client/core/filesystem.h"
#include "client/options/mount_options.h"
#include "common/config/config.h"

namespace cairn::client {

// The policy selected by these mount(2) flags.
AccessPolicy accessPolicyOf(unsigned long flags);

// Copies the mount options in `given` to `o`. Leaves out the settings of [client] (see
// applySettings()), and the options for the first connect (bg, retry).
void applyGiven(const GivenOptions& given, Options& o);

// Each of `settings` has the form "client.KEY=VALUE", and wins over the file.
Result<Config> loadSettings(const std::optional<std::string>& file,
                            const std::vector<std::string>& settings);

// `host` is the name of this machine.
Result<void> applySettings(const Config& config, const std::string& host, Options& o);

// Refuses the option batch with a timeout for requests.
Result<void> checkBatchTimeout(bool batches, Duration timeout);

// Refuses the option batch with a confined key. Call it after connecting, when the key is known.
Result<void> checkBatchKey(Env& env, bool batches);

// Reads the key for o.diskCache. Does nothing if `file` or o.diskCache is empty. Blocks.
Result<void> readCacheKey(const std::string& file, Options& o);

}  // namespace cairn::client
