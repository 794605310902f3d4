#include "tools/cairn/mount_process.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <optional>

#include "client/fuse/mount_table.h"
#include "client/options/filesystem_options.h"
#include "client/options/subdirectory.h"
#include "client/views/views.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/daemon/daemon.h"
#include "tools/cairn/command.h"
#include "tools/cairn/exit_note.h"
#include "tools/cairn/inherited_fds.h"
#include "tools/cairn/keeper.h"
#include "tools/cairn/metrics_port.h"
#include "tools/cairn/utab.h"
#include "tools/cairn/watchdog.h"

namespace cairn::tools {

namespace {

constexpr const char* kDefaultConfig = "/etc/cairn/client.conf";

// Returns N for the path /dev/fd/N, and -1 for any other path.
int descriptorNamed(std::string_view path) {
  constexpr std::string_view kPrefix = "/dev/fd/";
  int fd = -1;
  if (path.starts_with(kPrefix)) std::from_chars(path.begin() + kPrefix.size(), path.end(), fd);
  return fd;
}

void announceReady(int fd) {
  if (fd < 0) return;
  [[maybe_unused]] ssize_t n = ::write(fd, "ready\n", 6);
  ::close(fd);
}

Task<void> stopOnSignal(UringReactor& reactor, Event& stop, Serving& s) {
  while (int signal = co_await reactor.nextSignal()) {
    // Nothing is mounted yet, and the servers expire a silent client.
    if (!s.mounted) std::_Exit(128 + signal);
    s.signal = signal;
    stop.set();
  }
}

void leaveTerminal(const Serving& s) {
  if (s.logFd < 0) return;
  ::setsid();
  [[maybe_unused]] int root = ::chdir("/");
  int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
  ::dup2(null, STDIN_FILENO);
  ::dup2(null, STDOUT_FILENO);
  ::dup2(s.logFd, STDERR_FILENO);
}

// Called once mounted: detaches from the terminal and notifies the waiting process.
void detach(Env& env, Serving& s) {
  s.mounted = true;
  env.log.setLevel(s.level);
  leaveTerminal(s);
  announceReady(s.readyFd);
}

// Mounts share a configuration file, so its port may belong to another mount. This mount does not
// wait for that port. If it took the port over, Prometheus would not see that the other mount
// ended.
Result<void> openFirstPort(MetricsPort& port, const Serving& serving) {
  const auto opened = port.open();
  if (opened || serving.needsMetrics) return opened;
  printError(
      Error(opened.error().code, "the mount goes on without metrics: " + opened.error().message));
  return {};
}

// A watchdog with the device of another mount would abort that mount.
Result<void> startWatchdog(Watchdog& watchdog, const client::MountOptions& options,
                           const std::string& device) {
  if (options.given.restarts) return {};  // a keeper needs the connection
  // Two commands that have waited for the servers can both mount here, and find the same device.
  if (!options.predecessor || !options.predecessor->hasDevice())
    for (const client::MountLine& m : client::mountTable())
      if (m.isCairn() && m.directory == options.directory && m.device != device)
        return fail(Errc::kBusy, "another mount uses the same directory");
  return watchdog.start(device);
}

Task<Result<void>> serveMount(Env& env, UringReactor& reactor, client::MountOptions options,
                              Serving& serving, Successor& successor) {
  if (serving.predecessor) CO_TRY(serving.predecessor->restoreKey(env));
  if (const auto read = client::readCacheKey(serving.cacheKeyFile, options.filesystem); !read) {
    if (!serving.predecessor) co_return read;
    env.log.error("the mount goes on without its disk cache", {{"reason", read.error().text()}});
    options.filesystem.diskCache.clear();
  }
  client::MountProbe probe(env.metrics, restartsByKeeper());
  MetricsPort port(env, serving.metricsAt, [&probe] { return probe.health(); });
  if (!serving.predecessor) CO_TRY(openFirstPort(port, serving));
  Event stop(reactor);
  TaskScope scope(reactor);
  scope.spawn(stopOnSignal(reactor, stop, serving));
  ExitNote note;
  std::optional<UtabEntry> entry;
  options.onUnmounted = [&] {
    withdrawFromKeeper();
    note.unmounted();
    entry.reset();
  };
  options.successor = {
      .check = [&] { return successor.check(env); },
      .keep = [&](capnp::MessageBuilder& state,
                  int fuseFd) { return successor.keep(env, state, fuseFd, note.descriptor()); },
      .deposit =
          [&](capnp::MessageBuilder& state) {
            const auto done = successor.deposit(env, state, note.descriptor());
            if (done) return;
            withdrawFromKeeper();
            env.log.error("the mount will not restart after a crash",
                          {{"reason", done.error().text()}});
          }};
  Watchdog watchdog;
  const auto onMounted = [&](const std::string& device) {
    const auto watched = startWatchdog(watchdog, options, device);
    if (serving.predecessor) {
      note.inherit(options.predecessor->getProgram().getExitNoteFd());
      entry.emplace(options.directory).inherit();
      port.openWhenFree();
    } else {
      Result<void> made = note.create(device);
      if (made) made = entry.emplace(options.directory).add();
      if (!made)
        env.log.warning("umount will not wait for this mount", {{"reason", made.error().text()}});
      detach(env, serving);
    }
    if (!watched) env.log.info("running without a watchdog", {{"reason", watched.error().text()}});
  };
  auto outcome = co_await client::runMount(env, reactor, options, stop, probe, onMounted);
  co_await port.close();
  if (!successor.kept()) note.finish(outcome);
  reactor.closeSignals();
  co_await scope.join();
  co_return outcome;
}

// Applies the [client] section of the configuration and the overrides from the command line.
Result<Serving> applyConfig(const MountRecipe& a, client::MountOptions& o) {
  std::optional<std::string> file;
  if (!a.configFile.empty())
    file = a.configFile;
  else if (::access(kDefaultConfig, F_OK) == 0)
    file = kDefaultConfig;
  auto config = client::loadSettings(file, a.settings);
  TRY(config);
  TRY(client::applySettings(*config, Daemon::hostName(), o.filesystem));
  o.filesystem.obeysClusterLimits = true;
  Serving serving{.recipe = a};
  parseLogLevel(config->text("client.log_level"), serving.level);
  serving.keyFile = config->text("client.key");
  serving.cacheKeyFile = config->text("client.disk_cache_key");
  if (const std::string& at = config->text("client.metrics_listen"); !at.empty())
    serving.metricsAt = *parseEndpoint(at);  // Config::load() has checked it
  serving.needsMetrics = config->source("client.metrics_listen") == "flag";
  serving.poll = config->duration("client.poll");
  return serving;
}

Result<Serving> prepareTakeOver(Predecessor& predecessor, client::MountOptions& o,
                                bool readsConfig = true) {
  auto recipe = predecessor.recipe();
  TRY(recipe);
  const std::string configFile = recipe->configFile;
  if (!readsConfig) recipe->configFile = "/dev/null";
  const auto given = client::parseMountOptions(recipe->options, recipe->tolerant);
  TRY(given);
  auto serving = prepareMount(*recipe, *given, o);
  TRY(serving);
  serving->recipe.configFile = configFile;  // for the next reload or restart
  serving->mounted = true;
  serving->keyFile = predecessor.configuredKey();
  serving->predecessor = &predecessor;
  o.predecessor = predecessor.state();
  return serving;
}

int takeOver(Predecessor& predecessor) {
  client::MountOptions o;
  auto serving = prepareTakeOver(predecessor, o);
  if (!serving) {  // the file has changed since it was checked
    printError(Error(Errc::kInvalid, serving.error().message +
                                         "; the mount ignores this file until its next reload"));
    serving = prepareTakeOver(predecessor, o, false);
  }
  return serving ? serveMountHere(o, *serving) : exitCodeOf(fail(serving.error()));
}

// The trial: reads everything that takeOver() reads from outside the saved state.
int tryTakeOver() {
  Predecessor predecessor(STDIN_FILENO);
  client::MountOptions o;
  const auto serving = prepareTakeOver(predecessor, o);
  if (!serving) return exitCodeOf(fail(serving.error()));
  const MountRecipe& r = serving->recipe;
  const std::string key = nameText(predecessor.state().getProgram().getKeyFile());
  const auto rest = [&](Env& env, UringReactor&) -> Task<Result<void>> {
    CO_TRY(predecessor.restoreKey(env));
    const std::string config = r.configFile.empty() ? kDefaultConfig : r.configFile;
    for (const std::string& path : {key, config, o.filesystem.diskCache, serving->cacheKeyFile})
      CO_TRY(checkOutsideMount(path, r.directory));
    CO_TRY(client::readCacheKey(serving->cacheKeyFile, o.filesystem));
    std::fputs(Predecessor::kPassed, stdout);
    co_return Result<void>{};
  };
  return runInWorld(rest, serving->keyFile);
}

Result<void> checkRestarts(const client::MountOptions& o, const Serving& serving) {
  if (o.given.batches)
    return fail(Errc::kInvalid,
                "the option restart cannot be combined with batch, because programs would not "
                "learn of the changes that a crash undoes; remove one of the two");
  for (const std::string& path :
       {serving.keyFile, serving.cacheKeyFile, serving.recipe.configFile}) {
    if (path.empty()) continue;
    std::error_code ignored;
    if (path.starts_with("/dev/fd/") || path.starts_with("/proc/self/") || path == "/dev/stdin" ||
        std::filesystem::is_fifo(path, ignored) ||
        std::filesystem::canonical(path, ignored).string().starts_with(o.directory + "/"))
      return fail(Errc::kInvalid, quotedName(path) +
                                      ": the option restart must read this again after a crash; "
                                      "use a regular file outside the mount point");
  }
  return {};
}

}  // namespace

Result<Serving> prepareMount(const MountRecipe& recipe, const client::GivenOptions& given,
                             client::MountOptions& o) {
  o.given = given;
  if (given.views) o.inFront = client::withViews;
  auto serving = applyConfig(recipe, o);
  TRY(serving);
  TRY(client::checkBatchTimeout(given.batches, o.filesystem.requestTimeout));
  o.source = recipe.source;
  o.subdirectory = client::takeSubdirectory(o.source);
  auto servers = parseEndpoints(o.source);
  if (!servers && o.source.contains('/'))
    return fail(Errc::kInvalid,
                quotedName(o.source) + ": to mount a directory, write HOST:PORT:/PATH");
  TRY(servers);
  o.filesystem.mds = *servers;
  o.directory = recipe.directory;
  return serving;
}

int serveMountHere(const client::MountOptions& options, Serving serving) {
  if (options.given.restarts && serving.predecessor == nullptr) {
    if (auto possible = checkRestarts(options, serving); !possible) return exitCodeOf(possible);
    const auto ended = forkUnderKeeper(OwnCommandLine().argv(), [&] {
      leaveTerminal(serving);
      if (serving.readyFd > STDERR_FILENO) ::close(serving.readyFd);
    });
    if (ended) return *ended;
  }
  UringReactor::adoptSignals();
  Successor successor(serving.recipe);
  const int exitCode = runInWorld(
      [&](Env& env, UringReactor& reactor) {
        reactor.pollBeforeSleep(serving.poll);
        env.log.setComponent("client");
        // A mount in the background prints one line if it fails, and no log.
        env.log.setLevel(serving.logFd < 0 ? serving.level : LogLevel::kError);
        return serveMount(env, reactor, options, serving, successor);
      },
      serving.keyFile);
  if (!successor.kept()) return exitCode;
  if (serving.signal != 0) ::kill(::getpid(), serving.signal);  // stays pending for the successor
  Predecessor self(successor.stateFd(), successor.start().message);
  return takeOver(self);
}

int serveMountInBackground(const client::MountOptions& options, Serving serving) {
  int ready[2];
  if (::pipe2(ready, O_CLOEXEC) != 0) {
    printError(errnoError(errno, "pipe"));
    return 1;
  }
  pid_t pid = ::fork();
  if (pid < 0) {
    printError(errnoError(errno, "fork"));
    return 1;
  }
  if (pid == 0) {
    serving.readyFd = ready[1];
    closeAllBut({serving.readyFd, serving.logFd, descriptorNamed(serving.keyFile),
                 descriptorNamed(serving.cacheKeyFile)});
    _exit(serveMountHere(options, std::move(serving)));
  }
  ::close(ready[1]);
  char c = 0;
  ssize_t n;
  while ((n = ::read(ready[0], &c, 1)) < 0 && errno == EINTR) {
  }
  if (n == 1) {
    announceReady(serving.readyFd);
    return 0;
  }
  int status = 0;
  ::waitpid(pid, &status, 0);  // the child has printed the reason to our standard error
  return 1;
}

std::optional<int> successorMain(int argc, char** argv, const char* programName) {
  if (const auto predecessor = Predecessor::inherited(programName)) return takeOver(*predecessor);
  if (argc == 2 && std::string_view(argv[1]) == Predecessor::kTrial) return tryTakeOver();
  return std::nullopt;
}

}  // namespace cairn::tools
