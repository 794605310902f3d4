// `cairn cache MOUNT`: shows how a mount's disk cache performs.
#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>

#include "client/fuse/control.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

namespace {

Result<client::DiskCacheStats> cacheStatsOf(const std::string& path) {
  auto found = mountedPath(path);
  TRY(found);
  const std::string name = quotedName(found->mount);
  const int fd = ::open(found->mount.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return fail(errnoError(errno, name));
  client::DiskCacheStats stats;
  const int err = ::ioctl(fd, client::kDiskCacheStats, &stats) == 0 ? 0 : errno;
  ::close(fd);
  if (err != 0 && err != ENOTTY) return fail(errnoError(err, name));
  if (stats.sizeBytes == 0)
    return fail(Errc::kNotFound, name + " has no disk cache; mount it with -o disk_cache=DIR");
  return stats;
}

void printCacheStats(const client::DiskCacheStats& s) {
  const uint64_t asked = s.hitBytes + s.missBytes;
  const std::string ratio =
      asked == 0 ? "" : " (" + std::to_string(100 * s.hitBytes / asked) + "%)";
  const std::pair<const char*, std::string> rows[] = {
      {"used", formatBytes(s.usedBytes) + " of " + formatBytes(s.sizeBytes)},
      {"hits", formatBytes(s.hitBytes) + ratio},
      {"misses", formatBytes(s.missBytes)},
      {"evicted", formatBytes(s.evictedBytes)},
      {"skipped", formatBytes(s.skippedBytes)},
      {"errors", std::to_string(s.errors)}};
  for (const auto& [label, value] : rows) std::printf("%-8s %s\n", label, value.c_str());
}

int showCache(const std::string& path, bool asJson) {
  const auto s = cacheStatsOf(path);
  if (!s) {
    printError(s.error());
    return 1;
  }
  if (asJson)
    printJson({{"size_bytes", s->sizeBytes},
               {"used_bytes", s->usedBytes},
               {"hit_bytes", s->hitBytes},
               {"miss_bytes", s->missBytes},
               {"evicted_bytes", s->evictedBytes},
               {"skipped_bytes", s->skippedBytes},
               {"errors", s->errors}});
  else
    printCacheStats(*s);
  return 0;
}

}  // namespace

void addCacheCommand(CLI::App& app, int& exitCode) {
  auto path = std::make_shared<std::string>();
  auto asJson = std::make_shared<bool>(false);
  auto* c = app.add_subcommand("cache", "Show the size and the hits of a mount's disk cache");
  c->add_option("MOUNT", *path, "A mount, or any file on it")->required();
  c->add_flag("--json", *asJson, "Print JSON");
  c->callback([path, asJson, &exitCode] { exitCode = showCache(*path, *asJson); });
}

}  // namespace cairn::tools
