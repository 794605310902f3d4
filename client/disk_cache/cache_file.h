// Opens the file of a disk cache, with or without encryption (README.md). One reactor thread.
#pragma once

#include <memory>
#include <string>

#include "common/base/env.h"
#include "common/disk/disk.h"

namespace cairn::client::disk_cache {

inline std::string cacheFileIn(const std::string& directory) {
  return directory + "/cairn-disk-cache";
}

// Returns a file of `sizeBytes`, which is encrypted unless `keys` is null. An existing file is
// replaced if it has another size, or is not encrypted with the current key. If `keys` is given,
// the call first makes the old file unreadable: it overwrites the data of a plain file, or the key
// block of an encrypted file. So the caller must check that `path` is not a link to another file.
// Requires: `sizeBytes` is a whole number of segments; `env` and `keys` outlive the call.
// Errors: kInvalid if the existing file is encrypted and `keys` is null; those of the disk.
Task<Result<std::unique_ptr<cairn::File>>> openCacheFile(Env& env, std::string path,
                                                         uint64_t sizeBytes, const DiskKeys* keys);

}  // namespace cairn::client::disk_cache
