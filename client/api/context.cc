#include "client/api/context.h"

#include <sys/utsname.h>
#include <unistd.h>

#include <cerrno>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <string>
#include <utility>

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

}  // namespace

Call openSession(Context& c, const char* mds, const char* keyFile, uint32_t timeoutMs) {
  if (mds == nullptr) co_return refuse(EFAULT, "the address is NULL");
  auto addresses = parseEndpoints(mds);
  CO_TRY(addresses);
  if (keyFile != nullptr && *keyFile != '\0') {
    *c.env.keys = ClusterKeys(ClusterKeys::ofProcess(std::filesystem::absolute(keyFile)));
    CO_TRY(c.env.keys->load());
  }
  client::Options options;
  options.mds = std::move(*addresses);
  if (timeoutMs != 0)
    options.connectTimeout = options.requestTimeout = std::chrono::milliseconds(timeoutMs);
  c.maker = processMaker();
  options.localUser = {c.maker.uid, c.maker.gid};
  utsname machine{};
  ::uname(&machine);
  auto mounted = co_await client::Filesystem::mount(
      c.env, std::move(options),
      {.mountPoint = "libcairn", .host = machine.nodename, .pid = c.maker.caller.pid});
  CO_TRY(mounted);
  c.fs = std::move(*mounted);
  co_return 0;
}

Call closeSession(Context& c) {
  for (const auto& [fd, descriptor] : c.descriptors) descriptor->interruptLocks();
  CO_TRY(co_await c.fs->unmount());
  co_return 0;
}

Call setUmask(Context& c, uint32_t mask) {
  co_return std::exchange(c.maker.umask, mask & 0777);
}

}  // namespace cairn::api
