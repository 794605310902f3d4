// `cairn osd`: administration of object storage daemons.
#include <signal.h>

#include <CLI/CLI.hpp>
#include <iostream>

#include "tools/cairn/cluster_change.h"
#include "tools/cairn/command.h"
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
      for (const auto* list : {&pg.osds, &pg.joining})
        if (std::find(list->begin(), list->end(), id) != list->end()) return true;
  return false;
}

Task<Result<ClusterMap>> fetchMap(MdsConnection& connection) {
  auto reply = co_await connection.ask([](schema::MdsRequest::Builder b) { b.setStatus(); });
  CO_TRY(reply);
  co_return ClusterMap::read(reply->body<schema::MdsReply>().getStatus().getMap());
}

// For an embedded cluster, whose daemons this program manages: stops an OSD that holds no more
// data, and waits until the MDS marks it down.
Task<Result<void>> retire(Env& env, Embedded& e, OsdId id) {
  MdsConnection connection(env, e.mdsEndpoints());
  Result<void> outcome;
  const TimePoint deadline = env.reactor.now() + kDownPatience;
  bool stopped = false;
  while (true) {
    auto map = co_await fetchMap(connection);
    if (!map) {
      outcome = fail(map.error());
      break;
    }
    const OsdEntry* osd = map->osd(id);
    const EmbeddedOsd* daemon = osd == nullptr ? nullptr : daemonOf(e, *map, *osd);
    if (daemon == nullptr || !osd->up || listed(*map, id)) break;  // the MDS decides
    if (!std::exchange(stopped, true)) {
      DaemonProcess process(e, "osd" + std::to_string(daemon->number));
      outcome = process.stop(SIGTERM, kOsdStopSec);
      if (!outcome) break;
    }
    if (env.reactor.now() > deadline) break;
    co_await sleepFor(env.reactor, 100ms);  // polling interval
  }
  co_await connection.close();
  co_return outcome;
}

int removeOsd(const OsdOptions& o) {
  std::optional<Embedded> embedded;
  std::optional<unsigned> number;
  std::optional<EmbeddedLock> lock;
  if (const std::string directory = o.target.embedded(); !directory.empty()) {
    auto taken = EmbeddedLock::take(directory);
    if (!taken) {
      printError(taken.error());
      return 1;
    }
    lock.emplace(std::move(*taken));
    auto e = Embedded::load(directory);
    if (!e) {
      printError(e.error());
      return 1;
    }
    embedded = std::move(*e);
    auto body = [&](Env& env, UringReactor&) -> Task<Result<void>> {
      return retire(env, *embedded, OsdId{o.id});
    };
    if (const int code = runInWorld(body, embedded->keyFile()); code != 0) return code;
    const int code = withClusterView(o.target, [&](const ClusterView& v) -> Result<void> {
      if (const OsdEntry* osd = v.map.osd(OsdId{o.id}))
        if (const EmbeddedOsd* daemon = daemonOf(*embedded, v.map, *osd)) number = daemon->number;
      return {};
    });
    if (code != 0) return code;
  }
  const int code = changeCluster(
      o.target,
      [&](schema::Mutation::Builder m) {
        auto remove = m.initOsdRemove();
        remove.setId(o.id);
        remove.setForce(o.force);
        remove.setLoseData(o.loseData);
      },
      osdName(o.id) + " is removed" +
          (number ? "; its directory " + embedded->path("osd" + std::to_string(*number)) +
                        " can be deleted"
                  : "; its store cannot rejoin the cluster and can be deleted") +
          (o.loseData ? "; list the files that lost data with: cairn fsck" : ""));
  if (code != 0 || !number) return code;
  std::erase_if(embedded->osds, [&](const auto& d) { return d.number == *number; });
  auto saved = embedded->save();
  if (saved) saved = updateMetrics(*embedded);
  if (!saved) printError(saved.error());
  return saved ? 0 : 1;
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
