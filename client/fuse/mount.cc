#include "client/fuse/mount.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "client/core/decode.h"
#include "client/core/throttle.h"
#include "client/fuse/access_options.h"
#include "client/fuse/asker.h"
#include "client/fuse/edge.h"
#include "client/fuse/mount_table.h"
#include "client/options/filesystem_options.h"
#include "client/options/subdirectory.h"
#include "common/base/text.h"
#include "common/logging/log.h"
#include "common/wire/cluster_key.h"

namespace cairn::client {

namespace {

// The kernel reads ahead 128 KiB by default, and INIT cannot raise that. This window limits
// sequential read throughput when servers are a millisecond away.
void raiseReadahead(Env& env, const std::string& directory, uint64_t bytes) {
  std::string device = deviceOf(directory);
  if (device.empty()) return;
  std::string path = "/sys/class/bdi/" + device + "/read_ahead_kb";
  std::ofstream out(path);
  out << bytes / kKiB << std::flush;
  if (!out)
    env.log.info("kernel read-ahead stays at its default",
                 {{"reason", "this process may not write " + path}});
}

// Linux reuses a device number at once, but the new device's entry in sysfs has another inode.
// Returns 0 if sysfs does not show the device.
ino_t incarnationOf(const std::string& device) {
  struct stat st{};
  return ::stat(("/sys/class/bdi/" + device).c_str(), &st) == 0 ? st.st_ino : 0;
}

// Lazy unmount: the mount leaves the namespace at once, and ends with its last user.
bool detach(const std::string& directory) {
  if (::umount2(directory.c_str(), UMOUNT_NOFOLLOW | MNT_DETACH) == 0) return true;
  const char* argv[] = {"fusermount3", "-u", "-z", "--", directory.c_str(), nullptr};
  pid_t pid = 0;
  int status = 0;
  return ::posix_spawnp(&pid, argv[0], nullptr, nullptr, const_cast<char**>(argv), environ) == 0 &&
         ::waitpid(pid, &status, 0) == pid && status == 0;
}

// Whether the process that served the mount is gone. A child process checks, because a hung mount
// never replies. It uses statvfs, because attributes would come from the kernel's cache.
bool isDead(const std::string& directory) {
  constexpr int kAnswersMs = 3000;
  const pid_t pid = ::fork();
  if (pid < 0) return false;
  if (pid == 0) {
    struct statvfs v{};
    const bool gone =
        ::statvfs(directory.c_str(), &v) != 0 && (errno == ENOTCONN || errno == ECONNABORTED);
    ::_exit(gone ? 1 : 0);
  }
  pollfd child{static_cast<int>(::syscall(SYS_pidfd_open, pid, 0)), POLLIN, 0};
  if (::poll(&child, 1, kAnswersMs) != 1) ::kill(pid, SIGKILL);
  ::close(child.fd);
  int status = 0;
  return ::waitpid(pid, &status, 0) == pid && WIFEXITED(status) && WEXITSTATUS(status) == 1;
}

// umount(2) on a pool thread: it waits for write-back, which this thread serves. A busy mount is
// detached and goes when its last user has gone.
Task<void> takeDown(Reactor& reactor, std::string directory) {
  co_await offloaded(reactor, [directory] {
    if (::umount2(directory.c_str(), UMOUNT_NOFOLLOW) != 0) detach(directory);
  });
}

// How long an unmount waits for unreachable servers, and for processes that use the mount.
constexpr Duration kPatience = 30s;
// After a signal, how long a process that has stopped serving its mount waits for servers. The
// replacement of a failed OSD fits into it.
constexpr Duration kLastPatience = 8s;
// With the option bg, or retry=0: how long the command waits for the first answer.
constexpr Duration kFirstTry = 2s;

struct Progress {
  [[nodiscard]] bool connected() const { return !!last.session; }
  Options::Predecessor last;  // the mount's latest session, which may be of a crashed process
  std::function<void()> onSession = {};
  uint64_t stores = 0;  // pieces of data that the OSDs have acknowledged
};

// Ends a mount in time: after a signal, after an unmount, or if the cluster never answers.
class Ending {
 public:
  Ending(Env& env, Filesystem& fs, std::string directory, Event& stop, const Progress& progress)
      : env_(env),
        fs_(fs),
        directory_(std::move(directory)),
        stop_(stop),
        progress_(progress),
        ended_(env.reactor),
        scope_(env.reactor) {}

  // `edge` has mounted. It stays until finish() is called.
  void watch(FuseEdge& edge, const GivenOptions& given, std::string device) {
    edge_ = &edge;
    device_ = std::move(device);
    incarnation_ = incarnationOf(device_);
    scope_.spawn(onStop());
    if (given.background && given.retry)
      scope_.spawn(giveUpAfter(std::max(*given.retry, kFirstTry)));
  }

  // From now on, the mount is abandoned if its servers are unreachable for too long.
  void limitWait() {
    if (std::exchange(limited_, true)) return;
    fs_.throttle().lift();
    // A mount that has never had a session has nothing to store.
    scope_.spawn(progress_.connected() ? abandonAfter(kPatience) : fs_.abandon());
  }

  // Releases the `closed` files, writes buffered data back and ends the session.
  Task<Result<void>> finish(std::vector<std::shared_ptr<Handle>> closed) {
    edge_ = nullptr;
    limitWait();
    // A view commits some changes at the release. If the filesystem is still mounted, `umount -f`
    // has cut the connection, and a closed file can have a writer that has not begun.
    if (!closed.empty() && (whereMounted(device_).empty() || deviceReused()))
      for (auto& handle : closed) co_await fs_.release(std::move(handle));
    Result<void> flushed = co_await fs_.unmount();
    ended_.set();
    stop_.set();
    co_await scope_.join();
    co_return flushed;
  }

 private:
  Task<void> giveUpAfter(Duration retry) {
    if (co_await ended_.waitFor(retry) || progress_.connected()) co_return;
    env_.log.error("no metadata server answered within the time set by retry=: unmounting",
                   {{"mount", directory_}});
    stop_.set();
    co_await fs_.abandon();
  }

  [[nodiscard]] bool deviceReused() const {
    const ino_t now = incarnationOf(device_);
    return incarnation_ != 0 && now != 0 && now != incarnation_;
  }

  [[nodiscard]] bool serving() const { return edge_ != nullptr && edge_->mounted(); }

  Task<void> onStop() {
    co_await stop_.wait();
    if (serving()) {
      // After an unmount the directory may hold another mount.
      if (deviceOf(directory_) == device_) co_await takeDown(env_.reactor, directory_);
      if (co_await ended_.waitFor(kPatience)) co_return;
    }
    if (serving()) {
      env_.log.warning("the mount is still in use: disconnecting its users",
                       {{"mount", directory_}});
      edge_->quit();  // finish() then stores the acknowledged writes
    }
    co_await abandonAfter(kLastPatience);
  }

  // Gives up when a period of `patience` passes in which no data is stored.
  Task<void> abandonAfter(Duration patience) {
    uint64_t before = 0;
    do {
      before = progress_.stores;
      if (co_await ended_.waitFor(patience)) co_return;
    } while (progress_.stores != before);
    env_.log.error("servers are unreachable: ending the mount; any buffered data is lost",
                   {{"mount", directory_}});
    co_await fs_.abandon();
  }

  Env& env_;
  Filesystem& fs_;
  const std::string directory_;
  Event& stop_;
  FuseEdge* edge_ = nullptr;
  std::string device_;
  ino_t incarnation_ = 0;
  const Progress& progress_;
  bool limited_ = false;
  Event ended_;
  TaskScope scope_;
};

bool afterCrash(const MountOptions& options) {
  return options.predecessor && options.predecessor->hasRestart();
}

Options filesystemOptions(const MountOptions& options) {
  const GivenOptions& given = options.given;
  Options o = options.filesystem;
  applyGiven(given, o);
  o.connectsLater = given.background;
  o.resumes = options.predecessor.has_value();
  if (afterCrash(options)) {
    const auto restart = options.predecessor->getRestart();
    o.replaces = {SessionId{restart.getSession()}, restart.getPid()};
  }
  if (given.retry) o.connectTimeout = std::max(*given.retry, kFirstTry);
  if (given.background) o.connectTimeout = kFirstTry;
  return o;
}

Result<void> mountOrTakeOver(FuseEdge& edge, const MountOptions& options) {
  const GivenOptions& given = options.given;
  const std::vector<std::string> arguments = {"-o",
                                              fuseOptions(given, options.source, ::geteuid() == 0)};
  if (const std::string& reason = edge.reactor.whyEmulated(); !reason.empty())
    edge.env.log.info("running without io_uring", {{"reason", reason}});
  if (afterCrash(options)) return edge.restart(*options.predecessor, arguments);
  if (options.predecessor) return edge.takeOver(*options.predecessor, arguments);
  TRY(edge.mount(options.directory, arguments));
  if ((given.flags & MS_NOSYMFOLLOW) != 0) TRY(followNoLinks(options.directory));
  raiseReadahead(edge.env, options.directory, options.kernelReadaheadBytes);
  if (const AccessPolicy access = accessPolicyOf(given.flags); access != AccessPolicy{})
    if (auto set = setAccessOptions(options.directory, access); !set)
      edge.env.log.info("the kernel's table of mounts does not show all options",
                        {{"reason", set.error().text()}});
  return {};
}

// During a reload or after a crash, the mount may have left its directory.
std::string ownDevice(const MountOptions& options) {
  if (afterCrash(options)) return text(options.predecessor->getRestart().getDevice());
  if (options.predecessor && options.predecessor->hasDevice())
    return text(options.predecessor->getDevice());
  return deviceOf(options.directory);
}

// The successor uses the mount's directory, and would not hear of a signal that has arrived.
SuccessorHooks whileInPlace(SuccessorHooks hooks, const std::string& directory,
                            const std::string& device, Event& stop) {
  hooks.keep = [keep = std::move(hooks.keep), directory, device, &stop](
                   capnp::MessageBuilder& state, int fuseFd) -> Result<void> {
    if (stop.isSet()) return fail(Errc::kCanceled, "the mount is ending");
    state.getRoot<schema::Handover>().setDevice(bytes(device));
    if (deviceOf(directory) == device) return keep(state, fuseFd);
    return fail(Errc::kBusy, "it was moved away from " + quotedName(directory) +
                                 ", or is covered there; unmount it and mount it again");
  };
  return hooks;
}

Task<void> serveMounted(FuseEdge& edge, const MountOptions& options, Ending& ending,
                        Progress& progress, Event& stop, const OnMounted& onMounted) {
  const std::string device = ownDevice(options);
  edge.successor = whileInPlace(options.successor, options.directory, device, stop);
  edge.successor.deposit = [&options, &progress, device](capnp::MessageBuilder& state) {
    auto restart = state.getRoot<schema::Handover>().getRestart();
    restart.setSession(progress.last.session.value);
    restart.setPid(progress.last.pid);
    restart.setDevice(bytes(device));
    options.successor.deposit(state);
  };
  const auto deposit = [&edge] { edge.deposit(); };
  MountTableWatch watch(edge.reactor, edge.fs, options.directory);
  TaskScope scope(edge.reactor);
  scope.spawn(watch.run(deposit));
  ending.watch(edge, options.given, device);
  onMounted(device);
  deposit();
  progress.onSession = deposit;
  co_await edge.serve([&] {
    options.onUnmounted();
    ending.limitWait();
  });
  progress.onSession = {};
  watch.end();
  co_await scope.join();
}

}  // namespace

Result<void> checkMountPoint(const std::string& directory) {
  struct stat st{};
  if (::stat(directory.c_str(), &st) != 0) {
    if (errno == ENOTCONN)
      return fail(Errc::kBusy,
                  directory + ": a dead mount is still here; run: fusermount3 -u -z " + directory);
    if (errno == ENOENT)
      return fail(Errc::kNotFound,
                  directory + ": the mount point does not exist; run: mkdir -p " + directory);
    return fail(errnoError(errno, directory));
  }
  if (!S_ISDIR(st.st_mode))
    return fail(Errc::kNotDirectory, directory + ": a mount point must be a directory; choose one");
  if (isCairnMountedAt(directory))
    return fail(
        Errc::kBusy,
        directory + ": Cairn is mounted here already; unmount it first: umount " + directory);
  int fd = ::open("/dev/fuse", O_RDWR | O_CLOEXEC);
  if (fd < 0) {
    int err = errno;
    if (err == ENOENT || err == ENXIO || err == ENODEV)
      return fail(Errc::kNotSupported,
                  "/dev/fuse is missing: load the kernel module (modprobe fuse), or give the "
                  "container --device /dev/fuse");
    return fail(errnoError(
        err,
        "/dev/fuse cannot be opened: run as root or make it accessible (chmod 666 /dev/fuse)"));
  }
  ::close(fd);
  return {};
}

void clearDeadMount(const std::string& directory) {
  while (isCairnMountedAt(directory) && isDead(directory))
    if (!detach(directory)) return;
}

Task<Result<void>> runMount(Env& env, UringReactor& reactor, MountOptions options, Event& stop,
                            MountProbe& probe, OnMounted onMounted) {
  if (!options.predecessor) CO_TRY(checkMountPoint(options.directory));
  if (options.given.background && (!options.subdirectory.empty() || hasConfinedKey(env)))
    co_return fail(Errc::kInvalid,
                   "the option bg needs a mount of the whole filesystem, and a key without --dir "
                   "or --user; use retry= or x-systemd.automount instead");
  char host[256] = "";
  ::gethostname(host, sizeof host - 1);
  const auto memory = options.given.restarts ? std::make_unique<CrashMemory>() : nullptr;
  Options wanted = filesystemOptions(options);
  wanted.crashNotes = memory.get();
  Progress progress{.last = wanted.replaces};
  wanted.onSession = [&progress](SessionId id) {
    progress.last = {id, static_cast<uint32_t>(::getpid())};
    if (progress.onSession) progress.onSession();
  };
  wanted.onStored = [&progress] { ++progress.stores; };
  auto fs = co_await Filesystem::mount(
      env, std::move(wanted), {options.directory, host, static_cast<uint32_t>(::getpid())});
  CO_TRY(fs);
  if (hasReadOnlyKey(env)) options.given.flags |= MS_RDONLY;
  const GivenOptions& given = options.given;
  if (options.inFront) *fs = options.inFront(env, std::move(*fs), supplementaryGroups);

  probe.fs = fs->get();
  Ending ending(env, **fs, options.directory, stop, progress);
  Result<InodeId> top;
  if (options.predecessor)
    top = InodeId{options.predecessor->getEdge().getTop()};
  else
    top = co_await findTop(**fs, options.subdirectory);
  Result<void> outcome;
  std::vector<std::shared_ptr<Handle>> closed;
  if (!top) {
    outcome = fail(top.error());
  } else if (const auto allowed = checkBatchKey(env, given.batches); !allowed) {
    outcome = allowed;
  } else if (given.localUser && !hasUserKey(env)) {
    outcome = fail(Errc::kInvalid,
                   "the option local_user= needs a user key; name one with key=FILE, or see "
                   "cairn-user-keys(7)");
  } else {
    // Tools rely on this suffix: see MountLine::subdirectory.
    if (*top != kRootInode && options.subdirectory.empty()) options.subdirectory = "/";
    if (!options.subdirectory.empty()) options.source += ":" + options.subdirectory;
    FuseEdge edge(env, reactor, **fs, *top, memory.get());
    edge.ignoresCase = options.given.ignoresCase;
    edge.openLocks = given.openLocks;
    edge.squashesRootTo = given.squashesRootTo;
    edge.synchronous = (options.given.flags & MS_SYNCHRONOUS) != 0;
    outcome = mountOrTakeOver(edge, options);
    if (outcome) {
      probe.edge = &edge;
      co_await serveMounted(edge, options, ending, progress, stop, onMounted);
      probe.edge = nullptr;
      closed = edge.unreleased();
    }
  }
  Result<void> flushed = co_await ending.finish(std::move(closed));
  probe.fs = nullptr;
  if (!outcome) co_return outcome;
  co_return flushed;
}

}  // namespace cairn::client
