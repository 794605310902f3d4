#include "client/api/options.h"

#include <sys/mount.h>

#include <algorithm>
#include <cerrno>
#include <string_view>

#include "client/options/filesystem_options.h"
#include "client/options/mount_options.h"
#include "common/base/text.h"
#include "common/crypto/disk_keys.h"

namespace cairn::api {
namespace {

constexpr std::string_view kAccepted[] = {"batch",
                                          "cache_bytes=",
                                          "disk_cache=",
                                          "disk_cache_bytes=",
                                          "disk_cache_key=",
                                          "flush_age=",
                                          "iops_limit=",
                                          "metadata_cache=",
                                          "metadata_limit=",
                                          "noatime",
                                          "nodiratime",
                                          "parallel",
                                          "poll=",
                                          "read_limit=",
                                          "read_near=",
                                          "readahead_bytes=",
                                          "relatime",
                                          "ro",
                                          "rw",
                                          "strictatime",
                                          "write_buffer_bytes=",
                                          "write_limit="};

Outcome<> checkAccepted(const std::string& word) {
  const std::string name = word.contains('=') ? word.substr(0, word.find('=') + 1) : word;
  if (std::ranges::count(kAccepted, name) != 0) return {};
  std::string cause = '"' + printable(word) + "\" is not an option of libcairn; choose from:";
  for (const std::string_view accepted : kAccepted) cause.append(" ").append(accepted);
  return refuse(EINVAL, cause);
}

Outcome<Config> settingsOf(const client::GivenOptions& given) {
  auto config = client::loadSettings(std::nullopt, given.settings);
  if (config) return std::move(*config);
  constexpr std::string_view kOrigin = "command line: client.";
  std::string cause = printable(config.error().message);
  if (cause.starts_with(kOrigin)) cause.replace(0, kOrigin.size(), "option ");
  return refuse(EINVAL, cause);
}

Outcome<> prepareDiskCache(CacheSlot& slot, const std::string& keyFile, client::Options& o) {
  if (!keyFile.empty()) TRY(checkKeyIsApart(keyFile, o.diskCache));
  auto path = slot.take(o.diskCache);
  if (!path)
    return refuse(path.error().number,
                  "disk cache: " + path.error().cause + "; choose another disk_cache");
  o.diskCache = *path;
  TRY(client::readCacheKey(keyFile, o));
  return {};
}

}  // namespace

Outcome<client::Options> takeOptions(Context& c, const std::string& text, const std::string& host) {
  for (const std::string& word : client::splitOptions({text})) TRY(checkAccepted(word));
  const auto given = client::parseMountOptions({text}, false);
  TRY(given);
  const auto config = settingsOf(*given);
  TRY(config);
  client::Options o;
  TRY(client::applySettings(*config, host, o));
  client::applyGiven(*given, o);
  // A close that waits would send the batch after each new file.
  o.closeWaits = !o.batches;
  if (c.timeout != Duration::zero()) o.connectTimeout = o.requestTimeout = c.timeout;
  TRY(client::checkBatchTimeout(o.batches, o.requestTimeout));
  if (!o.diskCache.empty())
    TRY(prepareDiskCache(c.cacheSlot, config->text("client.disk_cache_key"), o));
  c.readOnly = (given->flags & MS_RDONLY) != 0;
  c.reactor.pollBeforeSleep(config->duration("client.poll"));
  return o;
}

}  // namespace cairn::api
