#include "client/api/context.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

#include "client/api/options.h"
#include "client/api/path.h"
#include "client/core/client_stats.h"
#include "client/disk_cache/stats.h"
#include "client/options/filesystem_options.h"
#include "client/options/subdirectory.h"
#include "common/net/network.h"
#include "common/wire/cluster_key.h"

namespace cairn::api {
namespace {

// umask(2) reads the mask only by changing it, which would affect the program's other threads.
uint32_t processUmask() {
  std::ifstream status("/proc/self/status");
  for (std::string word; status >> word;)
    if (uint32_t mask = 0; word == "Umask:" && status >> std::oct >> mask) return mask;
  return 022;
}

client::Maker processMaker() {
  // ownCaller() is cached, and the program may have forked or changed its user since then.
  client::Caller caller = client::ownCaller();
  caller.uid = ::geteuid();
  caller.gid = ::getegid();
  caller.pid = static_cast<uint32_t>(::getpid());
  return {.uid = caller.uid, .gid = caller.gid, .umask = processUmask(), .caller = caller};
}

Task<Outcome<>> changeRoot(Context& c, std::filesystem::path path) {
  const auto top = co_await client::findTop(*c.fs, path);
  CO_TRY(top);
  // findTop() also enters views.
  const std::string normal = path.lexically_normal();
  const auto attr = co_await resolve(c, normal.c_str(), Follow::kNever);
  CO_TRY(attr);
  CO_TRY(refuseView(*attr));
  c.root = *top;
  co_return {};
}

}  // namespace

Outcome<> Context::checkWritable() const {
  if (readOnly) return refuse(EROFS, "the connection has the option ro");
  return {};
}

Call openSession(Context& c, const char* mds, const char* keyFile, uint32_t timeoutMs,
                 const char* optionText) {
  if (mds == nullptr) co_return refuse(EFAULT, "the address is NULL");
  std::string servers = mds;
  const std::string subdirectory = client::takeSubdirectory(servers);
  auto addresses = parseEndpoints(servers);
  if (!addresses && servers.contains('/'))
    co_return refuse(EINVAL, servers + ": to start at a directory, write HOST:PORT:/PATH");
  CO_TRY(addresses);
  if (keyFile != nullptr && *keyFile != '\0') {
    *c.env.keys = ClusterKeys(ClusterKeys::ofProcess(std::filesystem::absolute(keyFile)));
    CO_TRY(c.env.keys->load());
  }
  c.timeout = std::chrono::milliseconds(timeoutMs);
  c.maker = processMaker();
  utsname machine{};
  ::uname(&machine);
  auto options = takeOptions(c, optionText != nullptr ? optionText : "", machine.nodename);
  CO_TRY(options);
  options->mds = std::move(*addresses);
  c.batches = options->batches;
  auto mounted = co_await client::Filesystem::mount(
      c.env, std::move(*options),
      {.mountPoint = "libcairn", .host = machine.nodename, .pid = c.maker.caller.pid});
  CO_TRY(mounted);
  c.fs = std::move(*mounted);
  c.root = c.fs->root();
  Outcome<> ready = client::checkBatchKey(c.env, c.batches);
  if (ready && !subdirectory.empty()) ready = co_await changeRoot(c, subdirectory);
  if (!ready) (void)co_await c.fs->unmount();
  CO_TRY(ready);
  co_return 0;
}

Call closeSession(Context& c) {
  for (const auto& [fd, descriptor] : c.descriptors) descriptor->interruptLocks();
  const auto ended = co_await c.fs->unmount();
  if (c.firstLoss) co_return fail(*c.firstLoss);
  CO_TRY(ended);
  co_return 0;
}

Call setUmask(Context& c, uint32_t mask) {
  co_return std::exchange(c.maker.umask, mask & 0777);
}

Call sync(Context& c) {
  const auto synced = co_await c.fs->sync();
  // The core reports the loss of a closed file once, and the file may be another thread's.
  if (c.batches && !synced && !c.firstLoss) c.firstLoss = synced.error();
  if (c.firstLoss) co_return fail(*c.firstLoss);
  CO_TRY(synced);
  co_return 0;
}

Call counters(Context& c, char* out, size_t size) {
  const client::ClientStats stats = c.fs->stats();
  const client::DiskCacheStats& disk = c.fs->diskCacheStats();
  const std::pair<const char*, uint64_t> all[] = {
      {"read_bytes", stats.readBytes},
      {"written_bytes", stats.writtenBytes},
      {"buffered_bytes", stats.bufferedBytes},
      {"cache_used_bytes", stats.cachedBytes},
      {"cache_hit_bytes", stats.hitBytes},
      {"cache_miss_bytes", stats.missBytes},
      {"disk_cache_used_bytes", disk.usedBytes},
      {"disk_cache_hit_bytes", disk.hitBytes},
      {"disk_cache_miss_bytes", disk.missBytes},
      {"disk_cache_evicted_bytes", disk.evictedBytes},
      {"disk_cache_skipped_bytes", disk.skippedBytes},
      {"disk_cache_errors", disk.errors},
      {"lost_sessions", stats.lostSessions},
      {"lost_writes", stats.lostWrites},
  };
  std::string text;
  for (const auto& [name, value] : all) text += name + (" " + std::to_string(value)) + "\n";
  co_return copyOut(text, out, size);
}

}  // namespace cairn::api
