// `cairn osd`: administration of object storage daemons.
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "common/base/text.h"
#include "tools/cairn/cluster_change.h"
#include "tools/cairn/command.h"
#include "tools/cairn/daemon_starts.h"
#include "tools/cairn/embedded.h"
#include "tools/cairn/embedded_metrics.h"
#include "tools/cairn/osd_share.h"
#include "tools/cairn/osd_stores.h"

namespace cairn::tools {

namespace {

constexpr int kOsdStopSec = 60;
constexpr Duration kDownPatience = 15s;

struct OsdOptions {
  Target target;
  uint32_t id = 0;
  bool force = false, loseData = false;
};

std::string osdName(uint32_t id) {
  return "osd." + std::to_string(id);
}

bool listed(const ClusterMap& map, OsdId id) {
  for (const auto& [poolId, pool] : map.pools)
    for (const auto& pg : pool.pgs)
      for (const auto* list : {&pg.osds, &pg.joining, &pg.complete})
        if (std::find(list->begin(), list->end(), id) != list->end()) return true;
  return false;
}

Task<Result<ClusterMap>> fetchMap(MdsConnection& connection) {
  auto reply = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(reply);
  co_return ClusterMap::read(reply->body<schema::MdsReply>().getStatus().getMap());
}

std::string daemonName(const EmbeddedOsd& daemon) {
  return "osd" + std::to_string(daemon.number);
}

// For an embedded cluster, whose daemons this program manages: stops an OSD that holds no more
// data, and waits until the MDS marks it down. Sets `stopped` to the daemon if it was running.
Task<Result<void>> retire(Env& env, Embedded& e, OsdId id, const EmbeddedOsd*& stopped) {
  MdsConnection connection(env, e.mdsEndpoints());
  Result<void> outcome;
  const TimePoint deadline = env.reactor.now() + kDownPatience;
  while (true) {
    auto map = co_await fetchMap(connection);
    if (!map) {
      outcome = fail(map.error());
      break;
    }
    const OsdEntry* osd = map->osd(id);
    const EmbeddedOsd* daemon = osd == nullptr ? nullptr : daemonOf(e, *map, *osd);
    if (daemon == nullptr || !osd->up || listed(*map, id)) break;  // the MDS decides
    if (const DaemonProcess process(e, daemonName(*daemon)); process.running()) {
      stopped = daemon;
      outcome = process.stop(SIGTERM, kOsdStopSec);
      if (!outcome) break;
    }
    if (env.reactor.now() > deadline) break;
    co_await sleepFor(env.reactor, 100ms);  // polling interval
  }
  co_await connection.close();
  co_return outcome;
}

// After a removal, the map no longer tells which daemon ran the OSD. The name of this empty file
// does, so that a repeat of an interrupted command can take the daemon out of the plan.
std::string removalNote(const Embedded& e, const EmbeddedOsd& daemon, uint32_t id) {
  return e.path("run/" + daemonName(daemon) + ".removing-" + std::to_string(id));
}

Result<void> createNote(const std::string& path) {
  const int fd = ::open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
  if (fd < 0) return fail(errnoError(errno, quotedName(path)));
  const int error = ::fsync(fd) == 0 ? 0 : errno;
  ::close(fd);
  if (error != 0) return fail(errnoError(error, quotedName(path)));
  return {};
}

// The daemon of an OSD whose removal was interrupted. Null if that daemon has a new store since.
const EmbeddedOsd* leftOver(Embedded& e, const ClusterMap& map, uint32_t id) {
  for (const EmbeddedOsd& daemon : e.osds) {
    const auto runs = [&](const auto& osd) { return daemonOf(e, map, osd.second) == &daemon; };
    if (::access(removalNote(e, daemon, id).c_str(), F_OK) == 0 &&
        std::ranges::none_of(map.osds, runs))
      return &daemon;
  }
  return nullptr;
}

int removeFromMap(const OsdOptions& o) {
  const auto fill = [&](schema::Mutation::Builder m) {
    auto remove = m.initOsdRemove();
    remove.setId(o.id);
    remove.setForce(o.force);
    remove.setLoseData(o.loseData);
  };
  return changeCluster(o.target, fill, "");
}

// `directory` is empty if no embedded daemon ran the OSD.
void printRemoved(const OsdOptions& o, const std::string& directory) {
  std::cout << osdName(o.id) << " is removed; "
            << (directory.empty() ? "its store cannot rejoin the cluster and"
                                  : "its directory " + directory)
            << " can be deleted"
            << (o.loseData ? "; list the files that lost data with: cairn fsck\n" : "\n");
}

Result<void> dropDaemon(const OsdOptions& o, Embedded& e, const EmbeddedOsd daemon) {
  std::erase_if(e.osds, [&](const auto& d) { return d.number == daemon.number; });
  TRY(e.save());
  printRemoved(o, e.path(daemonName(daemon)));
  ::unlink(removalNote(e, daemon, o.id).c_str());
  return updateMetrics(e);
}

// Requires: the EmbeddedLock is held.
int removeEmbedded(const OsdOptions& o, Embedded& e) {
  const EmbeddedOsd *stopped = nullptr, *daemon = nullptr;
  bool removedBefore = false;
  const auto stop = [&](Env& env, UringReactor&) { return retire(env, e, OsdId{o.id}, stopped); };
  const auto findDaemon = [&](const ClusterView& v) -> Result<void> {
    const OsdEntry* osd = v.map.osd(OsdId{o.id});
    daemon = osd != nullptr ? daemonOf(e, v.map, *osd) : leftOver(e, v.map, o.id);
    removedBefore = osd == nullptr && daemon != nullptr;
    return daemon != nullptr ? createNote(removalNote(e, *daemon, o.id)) : Result<void>();
  };
  int code = runInWorld(stop, e.keyFile());
  if (code == 0) code = withClusterView(o.target, findDaemon);
  if (code == 0 && !removedBefore) code = removeFromMap(o);
  if (code != 0) {
    // The cluster may need the daemon's old data to repair damage. The note stays, because the MDS
    // may have removed the OSD although its reply was lost.
    if (stopped != nullptr) (void)exitCodeOf(startOsd(e, *stopped));
    return code;
  }
  if (daemon != nullptr) return exitCodeOf(dropDaemon(o, e, *daemon));
  printRemoved(o, "");
  return 0;
}

int removeOsd(const OsdOptions& o) {
  const std::string directory = o.target.embedded();
  if (directory.empty()) {
    const int code = removeFromMap(o);
    if (code == 0) printRemoved(o, "");
    return code;
  }
  const auto lock = EmbeddedLock::take(directory);
  if (!lock) return exitCodeOf(fail(lock.error()));
  auto e = Embedded::load(normalPath(directory));  // a daemon needs absolute paths
  return e ? removeEmbedded(o, *e) : exitCodeOf(fail(e.error()));
}

void addRebalanceCommand(CLI::App& osd, int& exitCode) {
  auto* rebalance =
      osd.add_subcommand("rebalance", "Pause or resume the movement of data between OSDs");
  rebalance->require_subcommand(1);
  auto command = [&](const char* name, const char* help, bool pause, const char* done) {
    auto* c = rebalance->add_subcommand(name, help);
    auto target = std::make_shared<Target>();
    addTargetOptions(*c, *target);
    c->callback([=, &exitCode] {
      exitCode = changeCluster(
          *target, [pause](schema::Mutation::Builder m) { m.setRebalancePause(pause); }, done);
    });
  };
  command("pause", "Stop moving data until resume; missing copies and shards are still rebuilt",
          true,
          "rebalancing is paused: only missing copies and shards are rebuilt; continue with: cairn "
          "osd rebalance resume");
  command("resume", "Resume moving data to its assigned OSDs", false,
          "rebalancing is resumed; watch with: cairn status --watch");
}

}  // namespace

void addOsdAdminCommands(CLI::App& osd, int& exitCode) {
  addOsdShareCommands(osd, exitCode);
  auto* rm = osd.add_subcommand("rm", "Remove an OSD that is down and holds no needed data");
  auto rmOptions = std::make_shared<OsdOptions>();
  addTargetOptions(*rm, rmOptions->target);
  rm->add_option("ID", rmOptions->id, "Number of the OSD, from `cairn osd ls`")->required();
  rm->add_flag(
      "--force", rmOptions->force,
      "Even if groups that are down list the OSD, provided that other OSDs have all the data");
  rm->add_flag("--lose-data", rmOptions->loseData,
               "Even if the OSD has data that no other OSD has: the affected files return errors, "
               "and `cairn fsck` lists them");
  rm->callback([o = rmOptions, &exitCode] { exitCode = removeOsd(*o); });
  addRebalanceCommand(osd, exitCode);
  addOsdStoreCommands(osd, exitCode);
}

}  // namespace cairn::tools
