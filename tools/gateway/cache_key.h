// Reads the key of a client's disk cache (cairn-cache(7)).
#pragma once

#include <sys/stat.h>
#include <unistd.h>

#include "client/core/filesystem.h"
#include "client/disk_cache/cache_file.h"
#include "common/base/text.h"
#include "common/crypto/disk_keys.h"

namespace cairn::gateway {

// A client with a key overwrites an old cache file. That must not destroy any other data.
inline Result<void> checkOwnCacheFile(const std::string& path) {
  struct stat st{};
  if (::lstat(path.c_str(), &st) != 0) return {};  // opening the cache reports any problem
  const char* flaw = nullptr;
  if (!S_ISREG(st.st_mode))
    flaw = S_ISLNK(st.st_mode) ? "is a symbolic link" : "is not a regular file";
  else if (st.st_nlink > 1)
    flaw = "has another hard link";
  else if (st.st_uid != ::geteuid())
    flaw = "belongs to another user";
  if (flaw == nullptr) return {};
  return fail(Errc::kInvalid,
              "disk cache: " + quotedName(path) + " " + flaw +
                  ", so it must not be overwritten; remove it, or choose another disk_cache");
}

// Sets `o.diskCacheKeys`, unless `file` or `o.diskCache` is empty.
inline Result<void> readCacheKey(const std::string& file, client::Options& o) {
  if (file.empty() || o.diskCache.empty()) return {};
  TRY(checkKeyIsApart(file, o.diskCache));
  TRY(checkOwnCacheFile(client::disk_cache::cacheFileIn(o.diskCache)));
  auto keys = DiskKeys::read(file);
  if (!keys) return fail(keys.error().code, "disk_cache_key: " + keys.error().message);
  o.diskCacheKeys = std::make_shared<DiskKeys>(std::move(*keys));
  return {};
}

}  // namespace cairn::gateway
