// `cairn cache MOUNT`: shows how a mount's disk cache performs. `cairn cache warm` fills it.
#include "tools/cairn/cache.h"

#include <fcntl.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>
#include <iostream>

#include "client/fuse/control.h"
#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "tools/cairn/bulk/commands.h"
#include "tools/cairn/command.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

Result<client::DiskCacheStats> cacheStatsOf(int fd, const std::string& mount) {
  client::DiskCacheStats stats;
  const auto ask = [&] { return ::ioctl(fd, client::kDiskCacheStats, &stats) == 0 ? 0 : errno; };
  int err = ask();
  if (err == EAGAIN)
    std::cerr << "cairn: waiting until " << quotedName(mount) << " has opened its disk cache\n";
  while (err == EAGAIN) err = ask();  // each call waits in the mount
  if (err != 0 && err != ENOTTY) return fail(errnoError(err, quotedName(mount)));
  if (stats.sizeBytes == 0)
    return fail(Errc::kNotFound,
                quotedName(mount) + " has no disk cache; mount it with -o disk_cache=DIR");
  return stats;
}

namespace {

Result<client::DiskCacheStats> cacheStatsAt(const std::string& path) {
  auto found = locatePath(path);
  TRY(found);
  const OwnedFd mount(::open(found->mount.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  if (mount.fd < 0) return fail(errnoError(errno, quotedName(found->mount)));
  return cacheStatsOf(mount.fd, found->mount);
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
  const auto s = cacheStatsAt(path);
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
  auto o = std::make_shared<bulk::WarmingOptions>();
  auto* c = app.add_subcommand("cache", "Show the hits of a mount's disk cache, or fill the cache");
  auto* mount = c->add_option("MOUNT", *path, "A mount, or any file on it");
  c->add_flag("--json", o->json, "Print JSON");
  auto* warm = c->add_subcommand("warm", "Read trees into the disk cache of their mount");
  warm->add_option("PATH", o->paths, "Files or directories on one mount");
  warm->add_option("--from", o->from, "A file with more paths, one a line (-: standard input)");
  warm->add_flag("--json", o->json, "Print JSON");
  c->callback([path, o, mount, warm, &exitCode] {
    if (!warm->parsed()) {
      if (mount->empty()) throw CLI::RequiredError("MOUNT");
      exitCode = showCache(*path, o->json);
    } else if (!mount->empty()) {
      throw CLI::ExtrasError({*path});
    } else if (!o->paths.empty() || !o->from.empty()) {
      exitCode = bulk::warmCache(*o);
    } else if (::access("warm", F_OK) == 0) {  // a MOUNT with that name
      exitCode = showCache("warm", o->json);
    } else {
      throw CLI::RequiredError("PATH or --from");
    }
  });
}

}  // namespace cairn::tools
