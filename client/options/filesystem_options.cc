#include "client/options/filesystem_options.h"

#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <map>

#include "client/disk_cache/cache_file.h"
#include "common/base/text.h"
#include "common/crypto/disk_keys.h"
#include "common/wire/cluster_key.h"

namespace cairn::client {

namespace {

// A client with a key overwrites an old cache file. That must not destroy any other data.
Result<void> checkOwnCacheFile(const std::string& path) {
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

}  // namespace

AccessPolicy accessPolicyOf(unsigned long flags) {
  using When = AccessPolicy::When;
  return {.when = (flags & MS_NOATIME) != 0       ? When::kNever
                  : (flags & MS_STRICTATIME) != 0 ? When::kAlways
                                                  : When::kRelative,
          .directories = (flags & MS_NODIRATIME) == 0};
}

void applyGiven(const GivenOptions& given, Options& o) {
  o.access = accessPolicyOf(given.flags);
  if ((given.flags & MS_RDONLY) != 0) o.access.when = AccessPolicy::When::kNever;
  o.closeWaits = given.syncClose || (given.flags & MS_SYNCHRONOUS) != 0;
  o.makesSnapshots = given.makesSnapshots;
  o.batches = given.batches;
  o.parallelWrites = given.parallelWrites;
  o.relocks = given.relocks;
  o.strictLocks = given.strictLocks;
  o.localUser = given.localUser.value_or(LocalUser{::geteuid(), ::getegid()});
}

Result<Config> loadSettings(const std::optional<std::string>& file,
                            const std::vector<std::string>& settings) {
  std::map<std::string, std::string> overrides;
  for (const auto& word : settings) {
    size_t eq = word.find('=');
    if (eq == std::string::npos)
      return fail(Errc::kInvalid, "--set " + word + ": write section.key=value");
    overrides[word.substr(0, eq)] = word.substr(eq + 1);
  }
  return Config::load(clientSettings(), file, overrides);
}

Result<void> applySettings(const Config& config, const std::string& host, Options& o) {
  o.cacheBytes = config.bytes("client.cache_bytes");
  o.metadataCacheBytes = config.bytes("client.metadata_cache");
  o.diskCache = config.text("client.disk_cache");
  o.diskCacheBytes = config.bytes("client.disk_cache_bytes");
  o.writeBufferBytes = config.bytes("client.write_buffer_bytes");
  o.flushAge = config.duration("client.flush_age");
  o.readaheadBytes = config.bytes("client.readahead_bytes");
  o.requestTimeout = config.duration("client.request_timeout");
  o.limits = {config.bytes("client.read_limit"), config.bytes("client.write_limit"),
              static_cast<uint64_t>(config.integer("client.iops_limit"))};
  TRY(checkLimits(o.limits));
  o.metadataLimit = static_cast<uint64_t>(config.integer("client.metadata_limit"));
  auto near = parseLocation(config.text("client.read_near"), host);
  TRY(near);
  o.readNear = *near;
  return {};
}

Result<void> checkBatchTimeout(bool batches, Duration timeout) {
  if (!batches || timeout == Duration::zero()) return {};
  return fail(Errc::kInvalid,
              "the option batch cannot be combined with a timeout (request_timeout), because a "
              "batched change can no longer fail; remove one of the two");
}

Result<void> checkBatchKey(Env& env, bool batches) {
  if (!batches || !hasConfinedKey(env)) return {};
  return fail(
      Errc::kInvalid,
      "the option batch needs a key without --dir or --user; use such a key, or remove the option");
}

Result<void> readCacheKey(const std::string& file, Options& o) {
  if (file.empty() || o.diskCache.empty()) return {};
  TRY(checkKeyIsApart(file, o.diskCache));
  TRY(checkOwnCacheFile(disk_cache::cacheFileIn(o.diskCache)));
  auto keys = DiskKeys::read(file);
  if (!keys) return fail(keys.error().code, "disk_cache_key: " + keys.error().message);
  o.diskCacheKeys = std::make_shared<DiskKeys>(std::move(*keys));
  return {};
}

}  // namespace cairn::client
