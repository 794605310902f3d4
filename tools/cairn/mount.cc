// `cairn mount` and mount.cairn.
#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <memory>

#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "tools/cairn/command.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/mount_process.h"

namespace cairn::tools {

namespace {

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

// With a wildcard map of autofs, each name that any user looks up is a mount that can fail.
// A concurrent mount of the same directory may have succeeded, and then needs the log.
void removeUnusedLog(const std::string& file, const std::string& directory) {
  struct stat st{};
  if (!client::isCairnMountedAt(directory) && ::lstat(file.c_str(), &st) == 0 &&
      S_ISREG(st.st_mode) && st.st_size == 0)
    ::unlink(file.c_str());
}

bool isOwnNamespace(const char* path) {
  struct stat named{}, own{};
  return ::stat(path, &named) == 0 && ::stat("/proc/self/ns/mnt", &own) == 0 &&
         named.st_dev == own.st_dev && named.st_ino == own.st_ino;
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

int mountIt(MountArguments a, const client::GivenOptions& given) {
  if (!given.configFile.empty()) a.configFile = given.configFile;
  a.settings.insert(a.settings.end(), given.settings.begin(), given.settings.end());
  a.program = ownPath();
  a.directory = resolved(a.directory);
  client::MountOptions o;
  auto serving = prepareMount(a, given, o);
  if (!serving) return exitCodeOf(fail(serving.error()));
  if (auto ok = client::checkMountPoint(o.directory); !ok) return exitCodeOf(ok);
  // A successor has another working directory.
  std::error_code ignored;
  serving->recipe.configFile = std::filesystem::absolute(a.configFile, ignored);
  const std::pair<std::string, std::string> paths[] = {
      {"client.disk_cache=", o.filesystem.diskCache},
      {"client.disk_cache_key=", serving->cacheKeyFile}};
  for (std::string& setting : serving->recipe.settings)
    for (const auto& [prefix, path] : paths)
      if (setting.starts_with(prefix)) setting = prefix + path;
  serving->readyFd = a.readyFd;
  const bool defaultLog = !a.foreground && a.logFile.empty();
  if (defaultLog) a.logFile = defaultLogFile(o.directory);
  if (!a.logFile.empty()) serving->logFd = openLog(a.logFile);
  if (a.foreground) return serveMountHere(o, *serving);
  const int exitCode = serveMountInBackground(o, *serving);
  if (exitCode != 0 && defaultLog) removeUnusedLog(a.logFile, o.directory);
  return exitCode;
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
