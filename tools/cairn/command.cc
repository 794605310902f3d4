#include "tools/cairn/command.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>
#include <ctime>

#include <CLI/CLI.hpp>
#include <climits>
#include <cstdio>
#include <cstdlib>
#include <filesystem>

#include "client/core/mds_codec.h"
#include "client/fuse/mount_table.h"
#include "common/base/owned_fd.h"
#include "common/base/text.h"
#include "common/daemon/daemon.h"
#include "common/disk/uring_disk.h"
#include "common/kv/kv.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/net/uring_network.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/find_cluster.h"
#include "tools/cairn/long_paths.h"
#include "tools/cairn/output.h"

namespace cairn::tools {

void printError(const Error& error) {
  std::string text = error.message.empty() ? error.text() : error.message;
  std::fprintf(stderr, "cairn: %s\n", quotedWords(text).c_str());
}

Error unreadableAnswer() {
  return Error(Errc::kBadMessage,
               "the server's answer cannot be read; check that it runs the same release");
}

std::string defaultDataDirectory() {
  const char* home = std::getenv("HOME");
  return std::string(home != nullptr && *home != '\0' ? home : "/root") + "/.local/share/cairn";
}

void addTargetOptions(CLI::App& app, Target& target) {
  auto* data =
      app.add_option(
             "--data", target.data,
             "Embedded cluster on this machine (default: ~/.local/share/cairn, if there is one)")
          ->type_name("DIR");
  app.add_option("--cluster", target.cluster,
                 "Addresses of the metadata servers of any other cluster (default: "
                 "CAIRN_CLUSTER, or the one that this machine mounts or belongs to)")
      ->type_name("ADDR[,ADDR...]")
      ->excludes(data);
  app.add_option("--key", target.key,
                 "The cluster's key or a client key (default: the file that its servers name)")
      ->type_name("FILE");
}

std::string Target::embedded() const {
  if (!data.empty()) return data;
  if (!cluster.empty() || !clusterOfEnvironment().empty()) return "";
  const std::string usual = defaultDataDirectory();
  return Embedded::exists(usual) ? usual : "";
}

Result<std::vector<Endpoint>> Target::endpoints() const {
  if (!cluster.empty()) return parseEndpoints(cluster);
  const std::string directory = embedded();
  if (directory.empty()) return findCluster(keyFile());
  auto found = Embedded::load(directory);
  TRY(found);
  return found->mdsEndpoints();
}

std::string Target::keyFile() const {
  if (!key.empty()) return std::filesystem::absolute(key).string();
  if (data.empty()) return {};
  const std::string embedded = std::filesystem::absolute(data + "/key").string();
  return ::access(embedded.c_str(), F_OK) == 0 ? embedded : "";
}

namespace {
// A mount invalidates the kernel's pages on these threads. An invalidation can block on requests
// that wait for other mounts, and must not delay the invalidation of other files. The threads start
// on demand.
constexpr unsigned kOffloadThreads = 256;
}  // namespace

int runInWorld(const std::function<Task<Result<void>>(Env&, UringReactor&)>& body,
               const std::string& keyFile) {
  ClusterKeys keys(ClusterKeys::ofProcess(keyFile));
  if (auto read = keys.load(); !read) {
    printError(read.error());
    return 1;
  }
  auto reactor = UringReactor::create({.offloadThreads = kOffloadThreads});
  if (!reactor) {
    printError(reactor.error());
    return 1;
  }
  Log log((*reactor)->clock(), STDERR_FILENO, "cairn", LogLevel::kWarning);
  MetricsRegistry metrics;
  BufferPool buffers;
  SystemRandom random;
  UringNetwork network(**reactor);
  UringDisk disk(**reactor);
  auto kv = makeLevelKvFactory();
  Env env{**reactor, random, network, disk, *kv, buffers, log, metrics, &keys};
  Result<void> result = fail(unreadableAnswer());
  try {
    result = (*reactor)->run(body(env, **reactor));
  } catch (const kj::Exception&) {  // `result` already holds the error
  }
  return exitCodeOf(result);
}

int exitCodeOf(const Result<void>& result) {
  if (!result) printError(result.error());
  return result ? 0 : 1;
}

void nameThisProcess(schema::Caller::Builder caller) {
  client::writeCaller(client::ownCaller(), caller);
  caller.setHost(Daemon::hostName());
}

MdsConnection::MdsConnection(Env& env, std::vector<Endpoint> servers)
    : servers_(std::move(servers)), clients_(env, servers_, {}) {}

Task<Result<InMessage>> MdsConnection::ask(std::function<void(schema::MdsRequest::Builder)> fill,
                                           Duration timeout) {
  const auto make = [&] {
    OutMessage m;
    auto request = m.body<schema::MdsRequest>();
    nameThisProcess(request.initCaller());
    fill(request);
    return m;
  };
  auto reply = co_await clients_.callAny(make, timeout);
  if (reply || !reply.error().retryable()) co_return reply;
  const Error& last = reply.error();
  if (last.code == Errc::kNotLeader)
    co_return fail(Errc::kUnavailable,
                   "the group of metadata servers does not serve this machine (" + last.message +
                       "); see: cairn mds ls");
  std::string names;
  for (const Endpoint& server : servers_) names += (names.empty() ? "" : ", ") + server.text();
  co_return fail(Errc::kUnavailable,
                 "no metadata server answers at " + names + ": " + last.message +
                     " (systemctl start cairn-mds; for an embedded cluster: cairn up)");
}

Task<void> MdsConnection::close() {
  return clients_.close();
}

namespace {

Task<Result<void>> useAndClose(Env& env, std::vector<Endpoint> servers,
                               const std::function<Task<Result<void>>(MdsConnection&)>& body) {
  MdsConnection mds(env, std::move(servers));
  Result<void> done = fail(unreadableAnswer());
  try {
    done = co_await body(mds);
  } catch (const kj::Exception&) {  // `done` already holds the error
  }
  co_await mds.close();
  if (!done && done.error().code == Errc::kNotSupported)
    done.error().message += ": upgrade it first";
  co_return done;
}

}  // namespace

int runWithMds(const Target& target,
               const std::function<Task<Result<void>>(MdsConnection&)>& body) {
  const auto servers = target.endpoints();
  if (!servers) return exitCodeOf(fail(servers.error()));
  return runInWorld([&](Env& env, UringReactor&) { return useAndClose(env, *servers, body); },
                    target.keyFile());
}

std::string resolved(const std::string& path) {
  char buf[PATH_MAX];
  if (::realpath(path.c_str(), buf) != nullptr) return buf;
  const int why = errno;
  // A mount whose process has died cannot be resolved, but its parent directory can.
  const std::filesystem::path point = path.ends_with('/') ? path.substr(0, path.size() - 1) : path;
  const std::string parent = point.has_parent_path() ? point.parent_path().string() : ".";
  if (why != ENOTCONN || ::realpath(parent.c_str(), buf) == nullptr) return path;
  return std::filesystem::path(buf) / point.filename();
}

capnp::Data::Reader nameData(const std::string& text) {
  return {reinterpret_cast<const kj::byte*>(text.data()), text.size()};
}

std::string nameText(capnp::Data::Reader data) {
  return {data.asChars().begin(), data.size()};
}

Task<Result<InMessage>> lookUp(MdsConnection& mds, InodeId dir, std::string name) {
  return mds.ask(
      [dir, name = std::move(name)](schema::MdsRequest::Builder b) {
        b.initLookup().setParent(dir.value);
        b.getLookup().setName(nameData(name));
      },
      kRecallPatience);
}

Result<MountedPath> locatePath(const std::string& path) {
  // Unlike lstat(2), this open mounts an idle automount.
  const OwnedFd directory(::open(path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  const auto real = realLongPath(path);
  struct stat st{};
  if (!real || lstatLongPath(*real, st) != 0) return fail(errnoError(errno, quotedName(path)));
  // The mount with the longest mount point that is a prefix of the path.
  client::MountLine best;
  for (client::MountLine& m : client::mountTable()) {
    std::string prefix = m.directory == "/" ? "/" : m.directory + "/";
    std::string full = *real + "/";
    if (full.starts_with(prefix) && m.directory.size() >= best.directory.size())
      best = std::move(m);
  }
  if (!best.isCairn())
    return fail(Errc::kInvalid, quotedName(path) +
                                    " is not on a mounted Cairn filesystem (it is on " +
                                    quotedName(best.directory) + ")");
  auto servers = parseEndpoints(best.source);
  TRY(servers);
  return MountedPath{best.directory, InodeId(st.st_ino), S_ISDIR(st.st_mode), std::move(*servers)};
}

Result<MountedPath> mountedPath(const std::string& path) {
  auto found = locatePath(path);
  TRY(found);
  // An fsync(2) of any directory sends the mount's batch. The user may not be allowed to read all.
  for (const std::string& directory :
       {found->mount, path, path.substr(0, path.rfind('/') + 1) + "."}) {
    const OwnedFd opened(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (opened.fd >= 0 && ::fsync(opened.fd) == 0) break;
  }
  return found;
}

std::string timeText(int64_t ns) {
  char text[64];
  const time_t sec = ns / 1'000'000'000;
  std::tm tm{};
  ::gmtime_r(&sec, &tm);
  std::strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &tm);
  return text;
}

}  // namespace cairn::tools
