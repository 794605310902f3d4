// `cairn up` creates or starts an embedded cluster and mounts it.
#include <signal.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <chrono>
#include <filesystem>
#include <thread>

#include "client/core/filesystem.h"
#include "client/fuse/mount.h"
#include "client/fuse/mount_table.h"
#include "common/base/text.h"
#include "common/config/config.h"
#include "common/crypto/disk_keys.h"
#include "common/daemon/daemon.h"
#include "common/wire/cluster_key.h"
#include "tools/cairn/cluster_view.h"
#include "tools/cairn/command.h"
#include "tools/cairn/daemon_starts.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/embedded_ports.h"
#include "tools/cairn/osd_add.h"
#include "tools/cairn/spawn.h"
#include "tools/cairn/volume.h"

namespace cairn::tools {

namespace {

using Words = std::vector<std::string>;

constexpr int kServesSec = 60;
constexpr int kSettledSec = 5;
constexpr uint64_t kMaxDefaultOsdBytes = 16 * kGiB;

struct UpOptions {
  std::string data, mount, osdSize, diskKey;
  unsigned osds = 0, replicas = 0, mds = 0;
  bool secure = false;  // give a key to a cluster that has none
  Words classes;        // one per OSD, in order; repeated if there are more OSDs
  MetricsOptions metrics;
};

Result<uint64_t> defaultOsdBytes(const std::string& directory, unsigned osds) {
  struct statvfs v{};
  if (::statvfs(directory.c_str(), &v) != 0) return fail(errnoError(errno, quotedName(directory)));
  uint64_t free = uint64_t{v.f_bavail} * v.f_frsize;
  uint64_t each = roundDown(std::min(free / 2 / osds, kMaxDefaultOsdBytes), 64 * kMiB);
  if (each < kMinOsdBytes)
    return fail(Errc::kNoSpace, quotedName(directory) + ": " + formatBytes(free) +
                                    " free is too little for " + std::to_string(osds) +
                                    " OSDs of at least " + formatBytes(kMinOsdBytes) +
                                    "; choose another directory with --data, or fewer --osds");
  return each;
}

// True if the cluster is mounted at `e.mount`. After an unmount, waits for the mount's process,
// which may still be writing data back.
Result<bool> isMounted(const Embedded& e) {
  DaemonProcess process(e, "mount");
  if (!process.running()) return false;
  if (client::isCairnMountedAt(resolved(e.mount))) return true;
  TRY(process.awaitEnd(kStopSec));
  return false;
}

// Everything in the cluster's directory except the user's settings.
Result<std::vector<std::filesystem::path>> contents(const Embedded& e) {
  std::vector<std::filesystem::path> paths;
  std::error_code ec;
  for (std::filesystem::directory_iterator at(e.directory, ec), end; at != end; at.increment(ec))
    if (at->path().filename() != Embedded::kConfigName) paths.push_back(at->path());
  if (ec) return fail(errnoError(ec.value(), quotedName(e.directory) + ": cannot list"));
  return paths;
}

// Like resolved(), for an absolute path whose last parts may not exist yet.
std::filesystem::path resolvedSoFar(const std::filesystem::path& path) {
  if (!path.has_relative_path()) return path;
  return resolved(resolvedSoFar(path.parent_path()) / path.filename());
}

// Refuses a mount point that would hide the cluster's directory, or a directory of its daemons.
Result<void> checkHidesNothing(const std::string& mount, const std::filesystem::path& directory) {
  const std::filesystem::path point = resolvedSoFar(mount);
  const std::string name = point.filename();
  const std::string stem = name.substr(0, name.find_last_not_of("0123456789") + 1);
  bool hides = point.parent_path() == resolvedSoFar(directory) &&
               (name == "backup" || name == "log" || stem == "mds" || name == "nbd" ||
                name == "run" || (stem == "osd" && name != stem));
  // The mount may also hide a symbolic link on the way to the directory.
  for (auto above = directory; above.has_relative_path(); above = above.parent_path())
    hides = hides || std::ranges::mismatch(point, resolvedSoFar(above)).in1 == point.end();
  if (!hides) return {};
  return fail(Errc::kInvalid,
              quotedName(mount) + ": a mount here would hide the cluster's files in " +
                  quotedName(directory.string()) + "; choose another directory with --mount");
}

// The cluster that `options` ask for: the one in the directory, or a new one. `fresh` becomes true
// for a new one. The directory then holds nothing that abandon() would remove.
Result<Embedded> planned(const UpOptions& o, const std::string& directory, bool& fresh) {
  if (o.osds != 0 && o.classes.size() > o.osds)
    return fail(Errc::kInvalid, "--osd-class names " + std::to_string(o.classes.size()) +
                                    " OSDs, and --osds is " + std::to_string(o.osds) +
                                    "; leave --osds out");
  Embedded e = Embedded::make(directory);
  auto loaded = Embedded::load(directory);
  fresh = !loaded && loaded.error().code == Errc::kNotFound;
  if (!fresh) {
    TRY(loaded);
    e = std::move(*loaded);
    if (o.replicas != 0 && o.replicas != e.replicas)
      return fail(Errc::kInvalid, quotedName(directory) + ": this cluster keeps " +
                                      std::to_string(e.replicas) + " copies, not " +
                                      std::to_string(o.replicas) +
                                      "; leave --replicas out, or make a pool with that many: "
                                      "cairn pool create NAME --replicas N");
    if (o.osds != 0 && o.osds < e.osds.size())
      return fail(Errc::kInvalid, quotedName(directory) + ": this cluster has " +
                                      std::to_string(e.osds.size()) +
                                      " OSDs; --osds can add OSDs but not remove them");
    for (size_t i = 0; i < e.osds.size() && !o.classes.empty(); ++i)
      if (e.osds[i].bucket.url.empty() && e.osds[i].deviceClass != classAt(o.classes, i))
        return fail(Errc::kInvalid, quotedName(directory) + ": osd" +
                                        std::to_string(e.osds[i].number) + " keeps its class " +
                                        e.osds[i].deviceClass +
                                        "; add others: cairn osd add --class CLASS");
  } else {
    const auto found = contents(e);
    TRY(found);
    if (!found->empty())
      return fail(Errc::kExists, directory +
                                     ": not empty and not an embedded cluster; choose an empty or "
                                     "new directory with --data");
    unsigned osds = o.osds;
    if (osds == 0) osds = o.classes.size() > 1 ? static_cast<unsigned>(o.classes.size()) : 3;
    e.replicas = o.replicas == 0 ? std::min(3u, osds) : o.replicas;
    if (e.replicas > osds)
      return fail(Errc::kInvalid, "--replicas " + std::to_string(e.replicas) +
                                      " needs at least as many OSDs, and --osds is " +
                                      std::to_string(osds));
    TRY(addOsds(e, osds, o.classes));
  }
  if (o.mds != 0 && o.mds < e.mdsPorts.size())
    return fail(Errc::kInvalid, quotedName(directory) + ": this cluster has " +
                                    std::to_string(e.mdsPorts.size()) +
                                    " metadata servers; --mds can add servers but not remove them");
  while (e.mdsPorts.size() < std::max(o.mds, 1u)) {
    auto port = newPort(e);
    TRY(port);
    e.mdsPorts.push_back(*port);
  }
  if (o.mount.empty()) return e;
  const std::string mount = normalPath(o.mount);
  if (!e.mount.empty() && resolved(mount) != resolved(e.mount)) {
    auto elsewhere = isMounted(e);
    TRY(elsewhere);
    if (!*elsewhere) client::clearDeadMount(resolved(e.mount));
    if (*elsewhere)
      return fail(Errc::kBusy, "the cluster is mounted at " + quotedName(e.mount) +
                                   "; unmount it first: umount " + quotedName(e.mount));
  }
  e.mount = mount;
  return e;
}

Result<void> makeDirectories(const Embedded& e) {
  for (const char* sub : {"", "run", "log"}) {
    std::error_code ec;
    std::filesystem::create_directories(e.path(sub), ec);
    if (ec) return fail(errnoError(ec.value(), e.path(sub)));
  }
  for (const std::string& name : e.mdsNames())
    if (::mkdir(e.path(name).c_str(), 0700) != 0 && errno != EEXIST)
      return fail(errnoError(errno, e.path(name)));
  return {};
}

// A new cluster gets a key; an older one gets it when `--secure` asks for it, while it is down.
Result<void> makeKey(const Embedded& e, bool fresh, bool asked) {
  if (!e.keyFile().empty() || (!fresh && !asked)) return {};
  bool runs = e.anyMdsRuns();
  for (const auto& o : e.osds)
    runs = runs || DaemonProcess(e, "osd" + std::to_string(o.number)).running();
  if (runs)
    return fail(Errc::kBusy, e.directory +
                                 ": the cluster runs without a key; stop it first: cairn down "
                                 "--data " +
                                 quotedName(e.directory) + ", then run this again");
  // The data of the metadata server contains the name of every file.
  if (::chmod(e.path("mds").c_str(), 0700) != 0)
    return fail(errnoError(errno, quotedName(e.path("mds"))));
  TRY(makeKeyFile(e.path("key")));
  if (!fresh) step("made the cluster's key " + quotedName(e.path("key")));
  return {};
}

// Records the file of `--disk-key`, and checks the cluster's disk key before any daemon starts.
Result<void> planDiskKey(Embedded& e, bool fresh, const std::string& asked) {
  if (!asked.empty() && !fresh && e.diskKey.empty())
    return fail(Errc::kInvalid, quotedName(e.directory) +
                                    ": this cluster was made without --disk-key; make a new one "
                                    "with --data, and copy the files (cairn-encryption(7))");
  const std::string path = asked.empty() ? e.diskKey : normalPath(asked);
  if (path.empty()) return {};
  // Only a daemon that starts finds out whether the file has the right key.
  if (path != e.diskKey && e.anyMdsRuns())
    return fail(Errc::kBusy, "the cluster runs with the disk key " + quotedName(e.diskKey) +
                                 "; stop it first: cairn down --data " + quotedName(e.directory));
  TRY(DiskKeys::read(path));
  TRY(checkKeyIsApart(path, e.directory));
  // A mount was checked before it was made. It would not answer now if its MDS is down.
  if (!client::isCairnMountedAt(resolved(e.mount))) TRY(checkKeyIsApart(path, e.mount));
  e.diskKey = path;
  return {};
}

// Makes this user the owner of the root directory. In a new filesystem only root may write there.
Task<Result<void>> takeRootDirectory(Env& env, std::vector<Endpoint> mds) {
  client::Options options;
  options.mds = std::move(mds);
  auto fs = co_await client::Filesystem::mount(env, std::move(options),
                                               {"cairn up", Daemon::hostName(), Daemon::pid()});
  CO_TRY(fs);
  client::AttrChange change;
  change.caller = client::ownCaller();
  change.uid = change.caller.uid;
  change.gid = change.caller.gid;
  auto changed = co_await (*fs)->setattr(kRootInode, std::move(change));
  auto ended = co_await (*fs)->unmount();
  CO_TRY(changed);
  co_return ended;
}

std::string joined(const std::vector<std::string>& problems) {
  std::string out;
  for (const auto& p : problems) out += (out.empty() ? "" : "; ") + p;
  return out;
}

// Waits until every group has all its members, or the cluster serves with fewer and has stopped
// changing, but at most kServesSec. kTimeout if it does not serve by then. `problems` receives the
// remaining problems, such as lost blocks, which waiting does not solve.
Task<Result<void>> started(Env& env, std::vector<Endpoint> mds, unsigned members, unsigned osds,
                           std::vector<std::string>& problems) {
  MdsConnection connection(env, mds);
  const TimePoint deadline = env.reactor.now() + std::chrono::seconds(kServesSec);
  TimePoint changed = env.reactor.now();
  std::array<uint64_t, 4> last{};
  Result<void> outcome;
  while (true) {
    auto reply = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
    const TimePoint now = env.reactor.now();
    bool serves = false;
    if (reply) {
      const auto v = ClusterView::read(reply->body<schema::MdsReply>().getStatus());
      const auto up = std::ranges::count_if(v.map.osds, [](const auto& o) { return o.second.up; });
      uint64_t whole = 0, degraded = 0, unavailable = 0, dispensable = 0;
      for (const PoolView& p : v.pools) {
        whole += p.pgs.clean + p.pgs.recovering;
        degraded += p.pgs.degraded;
        // An empty pool may be waiting for OSDs that never existed; it does not block the start.
        // Nor may a bucket keep users from their local files.
        (p.chunks == 0 || p.deviceClass == "cloud" ? dispensable : unavailable) +=
            p.pgs.unavailable;
      }
      problems = v.problems;
      if (up < osds)
        problems.push_back(std::to_string(up) + " of " + std::to_string(osds) + " OSDs are up");
      if (v.mds.size() < mds.size())
        problems.push_back(std::to_string(v.mds.size()) + " of " + std::to_string(mds.size()) +
                           " metadata servers have joined; see their logs");
      serves = whole + degraded != 0 && unavailable == 0;
      const bool inSync = std::ranges::count_if(v.mds, &ClusterView::Mds::inSync) >= members;
      if (inSync && up >= osds && serves && degraded + dispensable == 0) break;
      const std::array<uint64_t, 4> state{v.map.epoch.value, static_cast<uint64_t>(up),
                                          v.recovery.chunksLeft, v.recovery.bytesLeft};
      if (std::exchange(last, state) != state) changed = now;
      // An OSD whose bucket fails may stay down although its process runs.
      const auto excused = std::ranges::count_if(v.map.osds, [](const auto& o) {
        return !o.second.up && o.second.deviceClass == schema::DeviceClass::CLOUD;
      });
      if (up + excused >= osds && serves && now - changed > std::chrono::seconds(kSettledSec))
        break;
    } else {
      problems = {reply.error().message};
    }
    if (now > deadline) {
      if (!serves)
        outcome = fail(Errc::kTimeout, "the cluster does not serve after " +
                                           std::to_string(kServesSec) + " s: " + joined(problems));
      break;
    }
    co_await sleepFor(env.reactor, 50ms);  // polling interval
  }
  co_await connection.close();
  co_return outcome;
}

// Requires: the cluster serves, so that a live mount responds.
Result<void> mountHere(const Embedded& e) {
  DaemonProcess process(e, "mount");
  // A mount process that was just killed may not have exited yet.
  if (struct statvfs v{}; process.running() && ::statvfs(e.mount.c_str(), &v) != 0 &&
                          (errno == ENOTCONN || errno == ECONNABORTED))
    TRY(process.awaitEnd(kStopSec));
  if (process.running()) return {};
  client::clearDeadMount(resolved(e.mount));
  return startMount(e);
}

// Starts the OSDs that are not running, and mounts. Returns the cluster's problems.
Result<std::vector<std::string>> startAll(Embedded& e, bool fresh, unsigned members) {
  std::vector<std::string> problems;
  std::vector<unsigned> failed;
  unsigned osds = 0;
  for (const auto& osd : e.osds) {
    auto running = startOsd(e, osd);
    osds += running ? 1 : 0;
    if (running) continue;
    if (fresh) return fail(running.error());
    step(running.error().message);  // other OSDs may have all its data
    failed.push_back(osd.number);
  }
  int code = runInWorld(
      [&](Env& env, UringReactor&) {
        return started(env, e.mdsEndpoints(), members, osds, problems);
      },
      e.keyFile());
  if (code != 0) return fail(Errc::kCanceled);  // printed already
  for (unsigned number : failed) TRY(dropIfNeverJoined(e, number));
  if (osds < e.osds.size())
    problems.insert(problems.begin(),
                    std::to_string(e.osds.size() - osds) + " OSDs have not started");
  if (!e.mount.empty()) TRY(mountHere(e));
  if (!e.mount.empty() && !client::isCairnMountedAt(resolved(e.mount)))
    return fail(Errc::kIo, quotedName(e.mount) + ": not mounted any more; see " +
                               quotedName(e.path("log/mount.log")));
  for (std::string& problem : volume::startExports(e)) problems.push_back(std::move(problem));
  if (struct statvfs v{}; !e.mount.empty() && ::statvfs(e.mount.c_str(), &v) != 0)
    return fail(errnoError(errno, quotedName(e.mount) + ": mounted, but does not answer; see " +
                                      quotedName(e.path("log/mount.log"))));
  // The cluster can serve without cairn-tierd.
  if (auto running = startTierd(e); !running) step("no tiering: " + running.error().message);
  return problems;
}

// Cleans up after a failed creation: kills the daemons and empties the directory again. The cluster
// holds no user data yet.
void abandon(const Embedded& e) {
  for (const auto& o : e.osds)
    (void)DaemonProcess(e, "osd" + std::to_string(o.number)).stop(SIGKILL, kStopSec);
  for (const std::string& name : e.mdsNames()) (void)DaemonProcess(e, name).stop(SIGKILL, kStopSec);
  std::error_code ec;
  if (const auto paths = contents(e))
    for (const auto& path : *paths) std::filesystem::remove_all(path, ec);
}

Result<void> upLocked(const UpOptions& o, const std::string& directory) {
  bool fresh = false;
  auto plan = planned(o, directory, fresh);
  TRY(plan);
  Embedded e = std::move(*plan);
  if (!e.mount.empty()) TRY(checkHidesNothing(e.mount, directory));  // it may be the stored one
  if (!fresh) TRY(e.checkMetadata());
  const std::string knownKey = e.diskKey;
  TRY(planDiskKey(e, fresh, o.diskKey));
  auto mounted = isMounted(e);
  TRY(mounted);
  if (!e.mount.empty() && !*mounted) {
    client::clearDeadMount(resolved(e.mount));
    std::error_code ec;
    std::filesystem::create_directories(e.mount, ec);  // the check below reports any problem
    TRY(client::checkMountPoint(e.mount));
  }
  auto outcome = [&]() -> Result<std::vector<std::string>> {
    TRY(makeDirectories(e));
    if (fresh) {
      auto size = o.osdSize.empty()
                      ? defaultOsdBytes(directory, static_cast<unsigned>(e.osds.size()))
                      : parseBytes(o.osdSize);
      TRY(size);
      TRY(checkOsdSize(*size, "--osd-size"));
      e.osdBytes = *size;
    } else if (!o.osdSize.empty() && parseBytes(o.osdSize).value_or(0) > e.osdBytes) {
      step("--osd-size applies only to a new cluster; to enlarge this one, use: cairn osd grow");
    }
    TRY(makeKey(e, fresh, o.secure));
    // A new directory gets the plan first: a later `up` would refuse other files without it.
    if (fresh) TRY(e.save());
    TRY(updateMetrics(e, o.metrics));
    if (!fresh) TRY(e.save());
    auto members = startAllMds(e, fresh);
    if (!members && !fresh && std::exchange(e.diskKey, knownKey) != knownKey) TRY(e.save());
    TRY(members);
    const auto takeRoot = [&](Env& env, UringReactor&) {
      return takeRootDirectory(env, e.mdsEndpoints());
    };
    // Not just `fresh`: the first `cairn up` may have been killed before this step.
    const bool unused =
        e.cluster.empty() && std::ranges::none_of(e.osds, [&](const EmbeddedOsd& osd) {
          return ::access(e.path("osd" + std::to_string(osd.number)).c_str(), F_OK) == 0;
        });
    if (unused && ::geteuid() != 0 && runInWorld(takeRoot, e.keyFile()) != 0)
      return fail(Errc::kUnavailable, "no cluster was made; run this again");
    if (e.cluster.empty()) {
      e.cluster = e.storedCluster();
      TRY(e.save());
    }
    return startAll(e, fresh, *members);
  }();
  if (!outcome) {
    // Keep the directory after a timeout, which can be retried, and after a daemon has exited
    // without a message, because its log is the only evidence.
    const Errc code = outcome.error().code;
    if (fresh && code != Errc::kTimeout && code != Errc::kCanceled && code != Errc::kIo) abandon(e);
    return fail(outcome.error());
  }
  reservePorts(e);
  if (const size_t osds = std::max<size_t>(o.osds, o.classes.size()); osds > e.osds.size())
    TRY(addRunning(e, static_cast<unsigned>(osds - e.osds.size()), o.classes));
  if (outcome->empty())
    step("The cluster is healthy" +
         (e.mount.empty() ? "" : " and mounted at " + quotedName(e.mount)) + ".");
  else
    step("The cluster serves" +
         (e.mount.empty() ? "" : " and is mounted at " + quotedName(e.mount)) +
         ", but: " + joined(*outcome));
  return {};
}

Result<void> up(const UpOptions& o) {
  std::string directory = normalPath(o.data.empty() ? defaultDataDirectory() : o.data);
  if (!o.mount.empty()) TRY(checkHidesNothing(normalPath(o.mount), directory));
  while (true) {
    std::error_code ec;
    const bool made = std::filesystem::create_directories(directory, ec);
    if (ec) return fail(errnoError(ec.value(), quotedName(directory)));
    auto lock = EmbeddedLock::take(directory);
    if (!lock && lock.error().code == Errc::kNotFound) continue;  // the lock's holder removed it
    TRY(lock);
    auto outcome = upLocked(o, directory);
    if (made) ::rmdir(directory.c_str());  // if it is still empty
    return outcome;
  }
}

int reported(const Result<void>& result) {
  if (result) return 0;
  if (result.error().code != Errc::kCanceled) printError(result.error());
  return 1;
}

}  // namespace

void addUpCommand(CLI::App& app, int& exitCode) {
  auto o = std::make_shared<UpOptions>();
  auto* c = app.add_subcommand(
      "up", "Create or restart an embedded cluster; returns when it is mounted and healthy");
  c->add_option("--data", o->data,
                "Where its daemons keep everything (default: ~/.local/share/cairn)")
      ->type_name("DIR");
  c->add_option("--mount", o->mount,
                "Where to mount it (default: where it was mounted before, or not at all)")
      ->type_name("DIR");
  c->add_option("--osds", o->osds,
                "Object storage daemons of a new cluster (default: 3); a higher number adds OSDs "
                "to an existing cluster")
      ->check(CLI::Range(1, 9999))
      ->type_name("N");
  c->add_option("--replicas", o->replicas,
                "Copies of every chunk of a new cluster (default: 3, at most the OSDs)")
      ->check(CLI::Range(1, 7))
      ->type_name("N");
  c->add_option(
       "--mds", o->mds,
       "Metadata servers (default: 1); a higher number adds servers to an existing cluster")
      ->check(CLI::Range(1, 9))
      ->type_name("N");
  c->add_option("--osd-size", o->osdSize,
                "Disk space for each OSD of a new cluster (default: up to 16GiB, at most half of "
                "what is free)")
      ->type_name("SIZE");
  c->add_option("--osd-class", o->classes,
                "Class of each OSD, ssd or hdd; a short list is repeated (default: ssd)")
      ->delimiter(',')
      ->check(CLI::IsMember({"ssd", "hdd"}))
      ->type_name("CLASS[,CLASS...]");
  c->add_option("--disk-key", o->diskKey,
                "Encrypt a new cluster with this key, which `cairn key new --disk FILE` makes")
      ->check([](const std::string& file) { return file.empty() ? "the name is empty" : ""; })
      ->type_name("FILE");
  const auto notEmpty = [](const std::string& text) { return text.empty() ? "it is empty" : ""; };
  c->add_option(
       "--metrics", o->metrics.address,
       "Let the daemons and the mount serve metrics for Prometheus, on this IP address; or off")
      ->expected(0, 1)
      ->default_str("127.0.0.1")
      ->type_name("[ADDRESS]");
  c->add_option("--metrics-targets", o->metrics.targets,
                "The file that lists the daemons for Prometheus (default: DIR/targets.json)")
      ->check(notEmpty)
      ->type_name("FILE");
  c->add_flag("--secure", o->secure,
              "Add a key to a stopped cluster of an older release; new clusters always have one");
  c->callback([o, &exitCode] { exitCode = reported(up(*o)); });
}

}  // namespace cairn::tools
