// `cairn mount` and mount.cairn.
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <cerrno>
#include <charconv>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "client/fuse/mount.h"
#include "client/fuse/mount_table.h"
#include "client/views/views.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/disk/uring_disk.h"
#include "common/kv/kv.h"
#include "common/logging/log.h"
#include "common/metrics/metrics.h"
#include "common/net/uring_network.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/exit_note.h"
#include "tools/cairn/successor.h"
#include "tools/cairn/utab.h"

namespace cairn::tools {

namespace {

constexpr const char* kDefaultConfig = "/etc/cairn/client.conf";

struct MountArguments : MountRecipe {
  std::string logFile;
  bool foreground = false;
  int readyFd = -1;
};

// The default log of a background mount is in /var/log/cairn for root, and in ~/.local/state/cairn
// for other users.
std::string defaultLogFile(const std::string& directory) {
  std::string name = printable(directory);
  for (char& c : name)
    if (c == '/') c = '-';
  std::string base = "/var/log/cairn";
  if (::geteuid() != 0) {
    const char* home = std::getenv("HOME");
    base = std::string(home != nullptr ? home : "/tmp") + "/.local/state/cairn";
  }
  return base + "/mount" + name + ".log";
}

// Call this before mounting: the file may lie below the mount point. Without a log the mount still
// works, as it must at boot, when /var may be read-only.
int openLog(const std::string& file) {
  for (size_t slash = file.find('/', 1); slash != std::string::npos;
       slash = file.find('/', slash + 1))
    ::mkdir(file.substr(0, slash).c_str(), 0755);
  const int log = ::open(file.c_str(), O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644);
  if (log >= 0) return log;
  std::fprintf(stderr, "warning: %s: %s; this mount keeps no log; name another file with --log\n",
               quotedName(file).c_str(), std::strerror(errno));
  return ::open("/dev/null", O_WRONLY | O_CLOEXEC);
}

// The caller's descriptors would keep its locks and pipes for as long as the mount lives.
void closeAllBut(const std::set<int>& kept) {
  int next = STDERR_FILENO + 1;
  for (const int fd : kept) {
    if (fd > next) ::close_range(next, fd - 1, 0);
    next = std::max(next, fd + 1);
  }
  ::close_range(next, ~0U, 0);
}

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

// How the process that serves a mount logs, and reports to the process that started it.
struct Serving {
  LogLevel level = LogLevel::kInfo;
  int readyFd = -1;          // -1 = no process waits for a line
  int logFd = -1;            // -1 = stay in the foreground, and log to standard error
  std::string keyFile = {};  // "" = the one that the servers name
  Duration poll{};
  bool mounted = false;
  int signal = 0;  // the last one that has arrived
  MountRecipe recipe = {};
  Predecessor* predecessor = nullptr;  // set after a reload
};

Task<void> stopOnSignal(UringReactor& reactor, Event& stop, Serving& s) {
  while (int signal = co_await reactor.nextSignal()) {
    // Nothing is mounted yet, and the servers expire a silent client.
    if (!s.mounted) std::_Exit(128 + signal);
    s.signal = signal;
    stop.set();
  }
}

// Called once mounted: detaches from the terminal and notifies the waiting process.
void detach(Env& env, Serving& s) {
  s.mounted = true;
  env.log.setLevel(s.level);
  if (s.logFd >= 0) {
    ::setsid();
    [[maybe_unused]] int root = ::chdir("/");
    int null = ::open("/dev/null", O_RDWR | O_CLOEXEC);
    ::dup2(null, STDIN_FILENO);
    ::dup2(null, STDOUT_FILENO);
    ::dup2(s.logFd, STDERR_FILENO);
  }
  announceReady(s.readyFd);
}

Task<Result<void>> serveMount(Env& env, UringReactor& reactor, client::MountOptions options,
                              Serving& serving, Successor& successor) {
  if (serving.predecessor) CO_TRY(serving.predecessor->restoreKey(env));
  Event stop(reactor);
  TaskScope scope(reactor);
  scope.spawn(stopOnSignal(reactor, stop, serving));
  ExitNote note;
  std::optional<UtabEntry> entry;
  options.onUnmounted = [&] {
    note.unmounted();
    entry.reset();
  };
  options.successor = {
      .check = [&] { return successor.check(env); },
      .keep = [&](capnp::MessageBuilder& state,
                  int fuseFd) { return successor.keep(env, state, fuseFd, note.descriptor()); }};
  auto outcome = co_await client::runMount(env, reactor, options, stop, [&] {
    if (serving.predecessor) {
      note.inherit(options.predecessor->getProgram().getExitNoteFd());
      entry.emplace(options.directory).inherit();
      return;
    }
    Result<void> made = note.create(client::deviceOf(options.directory));
    if (made) made = entry.emplace(options.directory).add();
    if (!made)
      env.log.warning("umount will not wait for this mount", {{"reason", made.error().text()}});
    detach(env, serving);
  });
  if (!successor.kept()) note.finish(outcome);
  reactor.closeSignals();
  co_await scope.join();
  co_return outcome;
}

int takeOver(int stateFd);

int serve(const client::MountOptions& options, Serving serving) {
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
  return takeOver(successor.start());
}

bool isOwnNamespace(const char* path) {
  struct stat named{}, own{};
  return ::stat(path, &named) == 0 && ::stat("/proc/self/ns/mnt", &own) == 0 &&
         named.st_dev == own.st_dev && named.st_ino == own.st_ino;
}

// Forks before any other setup, because an io_uring belongs to the thread that created it. Returns
// in the parent when the filesystem is mounted.
int serveInBackground(const client::MountOptions& options, Serving serving) {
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
    closeAllBut({serving.readyFd, serving.logFd, descriptorNamed(serving.keyFile)});
    _exit(serve(options, std::move(serving)));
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

// Applies the [client] section of the configuration and the overrides from the command line.
Result<Serving> applyConfig(const MountRecipe& a, client::MountOptions& o) {
  std::map<std::string, std::string> overrides;
  for (const auto& word : a.settings) {
    size_t eq = word.find('=');
    if (eq == std::string::npos)
      return fail(Errc::kInvalid, "--set " + word + ": write section.key=value");
    overrides[word.substr(0, eq)] = word.substr(eq + 1);
  }
  std::optional<std::string> file;
  if (!a.configFile.empty())
    file = a.configFile;
  else if (::access(kDefaultConfig, F_OK) == 0)
    file = kDefaultConfig;
  auto config = Config::load(clientSettings(), file, overrides);
  TRY(config);
  o.filesystem.cacheBytes = config->bytes("client.cache_bytes");
  o.filesystem.diskCache = config->text("client.disk_cache");
  o.filesystem.diskCacheBytes = config->bytes("client.disk_cache_bytes");
  o.filesystem.writeBufferBytes = config->bytes("client.write_buffer_bytes");
  o.filesystem.flushAge = config->duration("client.flush_age");
  o.filesystem.readaheadBytes = config->bytes("client.readahead_bytes");
  o.filesystem.requestTimeout = config->duration("client.request_timeout");
  o.filesystem.limits = {config->bytes("client.read_limit"), config->bytes("client.write_limit"),
                         static_cast<uint64_t>(config->integer("client.iops_limit"))};
  TRY(client::checkLimits(o.filesystem.limits));
  Serving serving{.recipe = a};
  parseLogLevel(config->text("client.log_level"), serving.level);
  serving.keyFile = config->text("client.key");
  serving.poll = config->duration("client.poll");
  return serving;
}

// `mount -o remount`: the kernel changes the flags of the existing mount. Other options change only
// with a new mount, but are accepted because mount(8) passes those of /etc/fstab along.
Result<void> remount(const std::string& directory, unsigned long flags) {
  if (::mount(nullptr, directory.c_str(), nullptr, flags, nullptr) == 0) return {};
  switch (const int err = errno; err) {
    case EBUSY:
      return fail(Errc::kBusy,
                  quotedName(directory) + ": files are open for writing; close them (fuser -vm " +
                      quotedName(directory) + " lists the processes), then remount it");
    case EINVAL:
      return fail(Errc::kInvalid,
                  quotedName(directory) + ": nothing is mounted here that could be remounted");
    case EPERM:
      return fail(Errc::kPermission, quotedName(directory) + ": only root may remount it");
    default:
      return fail(errnoError(err, quotedName(directory)));
  }
}

// Fills in `o`, for a new mount and for one that is taken over.
Result<Serving> prepare(const MountRecipe& recipe, const client::GivenOptions& given,
                        client::MountOptions& o) {
  o.given = given;
  if (given.views) o.inFront = client::withViews;
  auto serving = applyConfig(recipe, o);
  TRY(serving);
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

int mountIt(MountArguments a, const client::GivenOptions& given) {
  if (!given.configFile.empty()) a.configFile = given.configFile;
  a.settings.insert(a.settings.end(), given.settings.begin(), given.settings.end());
  a.program = ownPath();
  a.directory = resolved(a.directory);
  client::MountOptions o;
  auto serving = prepare(a, given, o);
  if (!serving) return exitCodeOf(fail(serving.error()));
  if (auto ok = client::checkMountPoint(o.directory); !ok) return exitCodeOf(ok);
  // A successor has another working directory.
  std::error_code ignored;
  serving->recipe.configFile = std::filesystem::absolute(a.configFile, ignored);
  constexpr std::string_view kDiskCache = "client.disk_cache=";
  for (std::string& setting : serving->recipe.settings)
    if (setting.starts_with(kDiskCache)) setting = std::string(kDiskCache) + o.filesystem.diskCache;
  serving->readyFd = a.readyFd;
  if (!a.foreground && a.logFile.empty()) a.logFile = defaultLogFile(o.directory);
  if (!a.logFile.empty()) serving->logFd = openLog(a.logFile);
  return a.foreground ? serve(o, *serving) : serveInBackground(o, *serving);
}

Result<Serving> prepareTakeOver(Predecessor& predecessor, client::MountOptions& o,
                                bool readsConfig = true) {
  auto recipe = predecessor.recipe();
  TRY(recipe);
  if (!readsConfig) recipe->configFile = "/dev/null";
  const auto given = client::parseMountOptions(recipe->options, recipe->tolerant);
  TRY(given);
  auto serving = prepare(*recipe, *given, o);
  TRY(serving);
  serving->mounted = true;
  serving->keyFile = predecessor.configuredKey();
  serving->predecessor = &predecessor;
  o.predecessor = predecessor.state();
  return serving;
}

int takeOver(int stateFd) {
  Predecessor predecessor(stateFd);
  client::MountOptions o;
  auto serving = prepareTakeOver(predecessor, o);
  if (!serving) {  // the file has changed since the trial
    printError(Error(Errc::kInvalid, serving.error().message + "; the mount ignores this file"));
    serving = prepareTakeOver(predecessor, o, false);
  }
  return serving ? serve(o, *serving) : exitCodeOf(fail(serving.error()));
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
    for (const std::string& path : {key, config, o.filesystem.diskCache})
      CO_TRY(checkOutsideMount(path, r.directory));
    std::fputs(Predecessor::kPassed, stdout);
    co_return Result<void>{};
  };
  return runInWorld(rest, serving->keyFile);
}

int mountOrRemount(const MountArguments& a) {
  auto given = client::parseMountOptions(a.options, a.tolerant);
  if (given && (given->flags & MS_REMOUNT) == 0) return mountIt(a, *given);
  const Result<void> done =
      given ? remount(resolved(a.directory), given->flags) : fail(given.error());
  if (!done) printError(done.error());
  return done ? 0 : 1;
}

}  // namespace

void addMountCommand(CLI::App& app, int& exitCode) {
  auto a = std::make_shared<MountArguments>();
  auto* c = app.add_subcommand(
      "mount", "Mount a filesystem; `umount DIR` or `fusermount3 -u DIR` ends it cleanly");
  c->add_option("-o", a->options, "Mount options, see mount.cairn(8)")
      ->type_name("OPTS")
      ->allow_extra_args(false);
  c->add_option("--config", a->configFile,
                "Settings, see cairn.conf(5) (default: /etc/cairn/client.conf if it is there)")
      ->type_name("FILE");
  c->add_option("--set", a->settings,
                "One setting: client.key=value; repeatable, wins over the file")
      ->type_name("KEY=VALUE")
      ->allow_extra_args(false);
  c->add_flag("-f,--foreground", a->foreground, "Serve in this process and log to standard error");
  c->add_option("--log", a->logFile,
                "Log file of a background mount (default: /var/log/cairn, ~/.local/state/cairn)")
      ->type_name("FILE");
  c->add_option("--ready-fd", a->readyFd, "Write a line to this descriptor once mounted")
      ->type_name("N");
  c->add_option("ADDR", a->source,
                "Addresses of the metadata servers: HOST:PORT[,HOST:PORT...][:/PATH]")
      ->required();
  c->add_option("DIR", a->directory, "Where to mount")->required();
  c->callback([a, &exitCode] { exitCode = mountOrRemount(*a); });
}

std::optional<int> successorMain(int argc, char** argv, const char* programName) {
  if (const auto stateFd = Predecessor::inherited(programName)) return takeOver(*stateFd);
  if (argc == 2 && std::string_view(argv[1]) == Predecessor::kTrial) return tryTakeOver();
  return std::nullopt;
}

int mountHelperMain(int argc, char** argv) {
  constexpr const char* kUsage = "usage: mount.cairn ADDR[,ADDR...] DIR [-sfnv] [-o OPTS]\n";
  MountArguments a;
  std::vector<std::string> words;
  bool pretend = false;
  for (int i = 1; i < argc; ++i) {
    std::string w = argv[i];
    if (w == "-h" || w == "--help") {
      std::printf("%sCalled by mount(8) for `mount -t cairn`; see mount.cairn(8).\n", kUsage);
      return 0;
    }
    if (w == "-o" || w == "-t" || w == "-N") {
      if (++i == argc) {
        std::fprintf(stderr, "mount.cairn: %s needs a value\n%s", w.c_str(), kUsage);
        return 2;
      }
      if (w == "-o") a.options.emplace_back(argv[i]);
      if (w == "-N" && !isOwnNamespace(argv[i])) {
        std::fputs(
            "mount.cairn: -N names another namespace, but the serving process must live in the "
            "mount's own; run: nsenter --target PID --mount --pid mount -t cairn ADDR DIR\n",
            stderr);
        return 2;
      }
    } else if (w.size() > 1 && w[0] == '-') {
      if (size_t bad = w.find_first_not_of("sfnv", 1); bad != std::string::npos) {
        std::fprintf(stderr, "mount.cairn: -%c is not known\n%s", w[bad], kUsage);
        return 2;
      }
      // -n (no mtab) and -v (verbose) change nothing here.
      a.tolerant = a.tolerant || w.find('s') != std::string::npos;
      pretend = pretend || w.find('f') != std::string::npos;
    } else {
      words.push_back(w);
    }
  }
  if (words.size() != 2) {
    std::fputs(kUsage, stderr);
    return 2;
  }
  if (pretend) return 0;  // mount --fake: do everything but mount
  a.source = words[0];
  a.directory = words[1];
  return mountOrRemount(a);
}

}  // namespace cairn::tools
