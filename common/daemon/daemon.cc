#include "common/daemon/daemon.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <optional>

#include "common/base/buffer.h"
#include "common/base/text.h"
#include "common/crypto/disk_keys.h"
#include "common/crypto/key_command.h"
#include "common/daemon/command_line.h"
#include "common/daemon/version.h"
#include "common/disk/uring_disk.h"
#include "common/kv/kv.h"
#include "common/logging/log.h"
#include "common/metrics/http.h"
#include "common/metrics/metrics.h"
#include "common/net/uring_network.h"
#include "common/reactor/uring_reactor.h"
#include "common/schema/kj_fix.h"
#include "common/wire/cluster_key.h"
// clang-format off
#include <kj/exception.h>
// clang-format on

namespace cairn {

namespace {

constexpr size_t kKeptBufferBytes = 256 * kMiB;
constexpr Duration kKeyCommandLimit = 30s;

// Under a service manager, errors that only an administrator can fix exit with EX_CONFIG
// (sysexits.h), so that the daemon is not restarted. kNotFound is not one of them: a disk may
// appear late at boot.
int exitCodeFor(Errc code) {
  constexpr Errc kHopeless[] = {Errc::kInvalid,     Errc::kPermission,   Errc::kAccess,
                                Errc::kVersion,     Errc::kWrongCluster, Errc::kNotSupported,
                                Errc::kNotDirectory};
  constexpr int kConfig = 78;
  const bool hopeless = std::ranges::find(kHopeless, code) != std::end(kHopeless);
  return hopeless && std::getenv("NOTIFY_SOCKET") != nullptr ? kConfig : 1;
}

// Prints the one-line report of a fatal error.
int explain(const DaemonSpec& spec, const Error& error) {
  std::string line = error.message.empty() ? error.text() : error.message;
  std::replace(line.begin(), line.end(), '\n', ' ');
  std::fprintf(stderr, "%s: %s\n", spec.program.c_str(), printable(line).c_str());
  return exitCodeFor(error.code);
}

Task<void> watchSignals(UringReactor& reactor, Daemon& daemon) {
  std::optional<TimePoint> asked;
  while (int signal = co_await reactor.nextSignal()) {
    if (signal == SIGHUP) continue;  // there is no terminal to lose and nothing to reload
    if (asked) {
      // timeout(1) and others signal the process and then its group. That counts as one request.
      if (reactor.now() - *asked < 1s) continue;
      // A second request means: exit without waiting. As after a kill, acknowledged data is
      // durable.
      daemon.env().log.warning("stopped at once", {{"signal", signal}});
      std::_Exit(128 + signal);
    }
    asked = reactor.now();
    daemon.env().log.info("stopping", {{"signal", signal}});
    notifyServiceManager("STOPPING=1");
    daemon.stopping().set();
  }
}

Task<Result<int>> guarded(const std::function<Task<Result<int>>(Daemon&)>& main, Daemon& daemon) {
  Result<int> result = fail(Errc::kIo, "internal error");
  try {
    result = co_await main(daemon);
  } catch (const kj::Exception& e) {
    result = fail(Errc::kIo, std::string("internal error: ") + e.getDescription().cStr());
  } catch (const std::exception& e) {
    result = fail(Errc::kIo, std::string("internal error: ") + e.what());
  }
  co_return result;
}

Task<Result<int>> supervise(UringReactor& reactor, Daemon& daemon, MetricsServer* metrics,
                            const std::function<Task<Result<int>>(Daemon&)>& main) {
  if (metrics != nullptr) CO_TRY(metrics->start());
  TaskScope scope(reactor);
  scope.spawn(watchSignals(reactor, daemon));
  auto result = co_await guarded(main, daemon);
  daemon.setHealth({});  // the objects that the check uses are gone
  reactor.closeSignals();
  if (metrics != nullptr) co_await metrics->close();
  co_await scope.join();
  co_return result;
}

// Returns nullopt if the daemon stores no data, or stores it without encryption.
Result<std::optional<DiskKeys>> loadDiskKeys(const DaemonSpec& spec, const Config& config) {
  const std::string file = spec.section + ".disk_key";
  const std::string command = spec.section + ".disk_key_command";
  if (std::ranges::count(spec.settings, file, &Setting::name) == 0) return std::nullopt;
  const std::string& path = config.text(file);
  if (!config.text(command).empty()) {
    if (!path.empty()) return fail(Errc::kInvalid, file + " and " + command + ": set only one");
    const auto text = runKeyCommand(config.text(command), kKeyCommandLimit);
    if (!text) return fail(text.error().code, command + ": " + text.error().message);
    return DiskKeys::parse(*text, "the output of " + command, &systemRandom64);
  }
  if (path.empty()) return std::nullopt;
  TRY(checkKeyIsApart(path, config.text(spec.section + ".data")));
  auto keys = DiskKeys::read(path);
  if (!keys) return fail(keys.error().code, file + ": " + keys.error().message);
  return keys;
}

Result<int> runIn(const DaemonSpec& spec, const CommandLine& line,
                  const std::function<Task<Result<int>>(Daemon&)>& main) {
  auto config = Config::load(spec.settings, line.configFile, line.settings);
  if (!config) return fail(Errc::kInvalid, config.error().message);
  if (line.checkConfig) return 0;
  const bool errand = spec.isErrand && spec.isErrand();
  BufferPool buffers(kKeptBufferBytes, errand ? 0 : spec.registeredBytes);
  auto made = UringReactor::create();
  TRY(made);
  UringReactor& reactor = **made;
  if (const std::string poll = spec.section + ".poll";
      std::ranges::count(spec.settings, poll, &Setting::name) != 0)
    reactor.pollBeforeSleep(config->duration(poll));
  LogLevel level = LogLevel::kInfo;
  parseLogLevel(config->text(spec.section + ".log_level"), level);
  Log log(reactor.clock(), STDERR_FILENO, spec.section, level);
  const bool emulated = reactor.emulated();
  if (emulated && !errand)
    log.info("running without io_uring", {{"reason", reactor.whyEmulated()}});
  if (!emulated && !buffers.arena().empty() && !reactor.registerArena(buffers.arena()))
    log.warning(
        "memory is not registered",
        {{"reason", "the process may not lock enough memory: raise LimitMEMLOCK (ulimit -l)"}});
  MetricsRegistry metrics;
  SystemRandom random;
  UringNetwork network(reactor);
  UringDisk disk(reactor);
  const auto ownKeys = loadDiskKeys(spec, *config);
  TRY(ownKeys);
  const DiskKeys* diskKeys = *ownKeys ? &**ownKeys : nullptr;
  if (diskKeys != nullptr && !errand) {
    log.info("encryption at rest", {{"disk_key", diskKeys->currentId()}});
    // After a change of the key, the start copies all metadata.
    notifyServiceManager("EXTEND_TIMEOUT_USEC=" + std::to_string(1h / 1us));
  }
  auto kv = makeLevelKvFactory(nullptr, diskKeys);
  ClusterKeys keys(ClusterKeys::ofProcess(config->text(spec.section + ".key"),
                                          config->boolean(spec.section + ".key_required")));
  if (auto loaded = errand ? Result<void>{} : keys.load(); !loaded) {
    if (loaded.error().code != Errc::kNotFound) return fail(loaded.error());
    return fail(Errc::kInvalid, spec.section + ".key: " + loaded.error().message +
                                    "; copy the cluster's key there (cairn key new makes one)");
  }
  Env env{reactor, random, network, disk, *kv, buffers, log, metrics, &keys, diskKeys};
  Daemon daemon(env, *config, spec, line.readyFd);

  std::unique_ptr<MetricsServer> server;
  const std::string& at = config->text(spec.section + ".metrics_listen");
  if (!at.empty() && !errand) {
    auto endpoint = parseEndpoint(at);
    TRY(endpoint);
    server = std::make_unique<MetricsServer>(env, *endpoint);
    server->setHealth([&daemon] { return daemon.health(); });
    metrics.gauge("healthy", "1 if the daemon can serve, as /healthz reports",
                  [&daemon] { return daemon.health() ? 1 : 0; });
  }
  return reactor.run(supervise(reactor, daemon, server.get(), main));
}

bool isEveryAddress(const std::string& host) {
  return host.empty() || host == "0.0.0.0" || host == "::";
}

}  // namespace

Daemon::Daemon(Env& env, const Config& config, const DaemonSpec& spec, int readyFd)
    : env_(env),
      config_(config),
      live_(spec.settings, config, env.log),
      section_(spec.section),
      stopping_(env.reactor),
      readyFd_(readyFd) {}

void Daemon::ready(const std::string& endpoint) {
  if (std::exchange(ready_, true)) return;
  env_.log.info("ready", {{"at", endpoint}});
  std::string line = "ready " + endpoint + "\n";
  // A line this short is written whole or, if the reader is gone, not at all.
  (void)!::write(readyFd_, line.data(), line.size());
  if (readyFd_ > STDERR_FILENO) ::close(readyFd_);
  notifyServiceManager("READY=1");
}

Result<void> Daemon::health() const {
  if (health_ && !stopping_.isSet()) return health_();
  return fail(Errc::kUnavailable, ready_ || stopping_.isSet() ? "stopping" : "starting");
}

Result<Endpoint> Daemon::advertised(uint16_t port) const {
  if (const std::string& given = config_.text(section_ + ".advertise"); !given.empty())
    return parseEndpoint(given);
  auto at = parseEndpoint(config_.text(section_ + ".listen"));
  TRY(at);
  return Endpoint{isEveryAddress(at->host) ? hostName() : at->host, port};
}

std::string Daemon::hostName() {
  char name[HOST_NAME_MAX + 1] = {};
  if (::gethostname(name, sizeof name - 1) != 0 || name[0] == '\0') return "localhost";
  return name;
}

uint32_t Daemon::pid() {
  return static_cast<uint32_t>(::getpid());
}

std::string_view versionText() {
  return CAIRN_VERSION;
}

int runDaemon(int argc, char** argv, const DaemonSpec& spec,
              const std::function<Task<Result<int>>(Daemon&)>& main) {
  auto parsed = parseCommandLine(argc, argv, spec);
  if (const int* code = std::get_if<int>(&parsed)) return *code;
  UringReactor::adoptSignals();
  // With the usual soft limit of 1024, strangers' connections could leave no descriptor for files.
  if (rlimit files{}; ::getrlimit(RLIMIT_NOFILE, &files) == 0) {
    files.rlim_cur = std::max(files.rlim_cur, std::min<rlim_t>(files.rlim_max, 1 << 20));
    ::setrlimit(RLIMIT_NOFILE, &files);
  }
  try {
    auto result = runIn(spec, std::get<CommandLine>(parsed), main);
    return result ? *result : explain(spec, result.error());
  } catch (const std::exception& e) {
    return explain(spec, Error(Errc::kIo, std::string("internal error: ") + e.what()));
  }
}

}  // namespace cairn
