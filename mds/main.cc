// cairn-mds: serves the metadata of a cluster. See cairn-mds(8).
#include <CLI/CLI.hpp>
#include <cstdio>
#include <cstring>

#include "common/daemon/daemon.h"
#include "common/kv/remedy.h"
#include "common/logging/log.h"
#include "common/reactor/uring_reactor.h"
#include "mds/server/backups.h"
#include "mds/server/data_directory.h"
#include "mds/server/inspect.h"
#include "mds/server/mds.h"
#include "mds/server/restore.h"

namespace cairn::mds {
namespace {

std::string backupDirectory(const Config& config) {
  return config.isSet("mds.backup") ? config.text("mds.backup")
                                    : config.text("mds.data") + "/backup";
}

// The metadata has no replicas. If it is damaged, the remedy is a dump.
Error withRemedy(Error error) {
  if (error.code != Errc::kCorrupt && error.code != Errc::kIo) return error;
  std::string& text = error.message;
  if (error.code == Errc::kIo)
    text += "; if the disk has to be replaced, ";
  else if (text.ends_with(kRebuildFromReplicas))
    text.resize(text.size() - std::strlen(kRebuildFromReplicas));
  else
    text += "; if nothing else helps, ";
  text += "restore the newest dump: cairn mds restore FILE";
  return error;
}

Result<MdsOptions> mdsOptions(Daemon& daemon) {
  const Config& config = daemon.config();
  TRY(config.require("mds.data"));
  MdsOptions o;
  o.directory = config.text("mds.data");
  o.logBytes = config.bytes("mds.log_bytes");
  o.cacheBytes = config.bytes("mds.cache_bytes");
  auto listen = parseEndpoint(config.text("mds.listen"));
  TRY(listen);
  o.listen = *listen;
  o.addr = [&daemon](uint16_t port) { return daemon.advertised(port); };
  o.server.replicas = static_cast<uint16_t>(config.integer("mds.replicas"));
  o.server.osdLease = config.duration("mds.osd_lease");
  o.server.clientLease = config.duration("mds.client_lease");
  o.server.osdOutAfter = config.duration("mds.osd_out_after");
  o.server.sessionTimeout = config.duration("mds.session_timeout");
  o.server.reserve = config.bytes("mds.reserve");
  o.server.backup.directory = backupDirectory(config);
  o.server.backup.interval = config.duration("mds.backup_interval");
  o.server.backup.bytes = config.bytes("mds.backup_bytes");
  o.server.gcInterval = config.duration("mds.gc_interval");
  o.server.audit = {.on = config.boolean("mds.audit"),
                    .spaceBytes = config.bytes("mds.audit_space"),
                    .keep = config.duration("mds.audit_keep"),
                    .refuseWhenFull = config.text("mds.audit_full") == "refuse",
                    .reserveBytes = o.server.reserve,
                    .forward = config.text("mds.audit_forward"),
                    .secretRandom = systemRandom64};
  o.server.host = Daemon::hostName();
  o.server.pid = Daemon::pid();
  return o;
}

// Wakes the main task when the server cannot go on.
Task<void> watchFailure(Mds& mds, Event& over) {
  co_await mds.failed().wait();
  over.set();
}

Task<void> watchStopping(Daemon& daemon, Event& over) {
  co_await daemon.stopping().wait();
  over.set();
}

Task<Result<int>> serve(Daemon& daemon, Mds& mds) {
  daemon.setHealth([&mds] { return mds.health(); });
  daemon.ready(mds.address());
  Event over(daemon.env().reactor);
  TaskScope scope(daemon.env().reactor);
  scope.spawn(watchFailure(mds, over));
  scope.spawn(watchStopping(daemon, over));
  co_await over.wait();
  const bool failed = mds.failed().isSet();
  const Error why = mds.failure();
  daemon.setHealth({});
  co_await mds.stop();
  // Wake the watchers that are still waiting.
  daemon.stopping().set();
  mds.failed().set();
  co_await scope.join();
  if (failed) co_return fail(withRemedy(why));
  co_return 0;
}

Task<Result<int>> restore(Daemon& daemon, std::string dump) {
  const Config& config = daemon.config();
  CO_TRY(config.require("mds.data"));
  RestoreOptions o{config.text("mds.data"), std::move(dump),
                   roundDown(config.bytes("mds.log_bytes"), kBlockSize), backupDirectory(config)};
  auto done = co_await restoreMetadata(daemon.env(), std::move(o));
  CO_TRY(done);
  std::printf("The metadata in %s was restored from the dump.\n", config.text("mds.data").c_str());
  if (!done->replaced.empty())
    std::printf("The previous metadata is now in %s and can be deleted.\n", done->replaced.c_str());
  co_return 0;
}

Task<Result<int>> inspect(Daemon& daemon, std::string directory) {
  auto problems = inspectMetadata(daemon.env(), directory,
                                  [](const std::string& line) { std::puts(line.c_str()); });
  if (!problems) co_return fail(withRemedy(problems.error()));
  co_return *problems == 0 ? 0 : 1;
}

Task<Result<int>> run(Daemon& daemon) {
  auto options = mdsOptions(daemon);
  CO_TRY(options);
  auto directory = DataDirectory::open(options->directory);
  CO_TRY(directory);
  const bool fresh = directory->fresh();
  if (fresh) {
    // The dumps show that a cluster exists: its disk was replaced, or is not mounted.
    if (const std::string& dumps = options->server.backup.directory;
        holdsDumps(daemon.env().kv.files(), dumps))
      co_return fail(Errc::kNotFound,
                     options->directory + ": the metadata is missing, but " + dumps +
                         " holds dumps; put it back, or restore the newest dump: cairn mds restore "
                         "FILE --config FILE. To start a new cluster, move the dumps away or set "
                         "mds.backup to another directory");
    // Check that the address can be bound before creating anything.
    auto probe = daemon.env().network.listen(options->listen);
    CO_TRY(probe);
    (*probe)->close();
    probe->reset();
    if (auto ok = directory->prepare(); !ok) {
      directory->discard();
      co_return fail(ok.error());
    }
    options->create = true;
    options->onMade = [&directory] { return directory->commit(); };
  } else {
    auto completed = directory->completeFiles();
    if (!completed) co_return fail(withRemedy(completed.error()));
    if (*completed)
      daemon.env().log.warning("the database's file CURRENT was missing and was recreated",
                               {{"directory", options->directory + "/meta"}});
  }
  options->cluster = directory->cluster();
  auto mds = co_await Mds::start(daemon.env(), std::move(*options));
  if (!mds) {
    if (directory->fresh()) directory->discard();
    co_return fail(withRemedy(mds.error()));
  }
  co_return co_await serve(daemon, **mds);
}

}  // namespace
}  // namespace cairn::mds

int main(int argc, char** argv) {
  using namespace cairn;
  DaemonSpec spec;
  spec.program = "cairn-mds";
  spec.description = "Serves the metadata of a Cairn cluster.";
  spec.section = "mds";
  spec.settings = mdsSettings();
  std::string dump, inspected;
  spec.addOptions = [&](CLI::App& app) {
    app.add_option("--restore", dump,
                   "Restore the metadata from a dump into mds.data and exit; existing metadata is "
                   "moved aside")
        ->type_name("FILE");
    app.add_option("--inspect", inspected,
                   "Print and check the records of a stopped server, and exit")
        ->type_name("DIR")
        ->excludes("--restore");
  };
  spec.isErrand = [&] { return !dump.empty() || !inspected.empty(); };
  return runDaemon(argc, argv, spec, [&](Daemon& daemon) {
    if (!inspected.empty()) return mds::inspect(daemon, inspected);
    return dump.empty() ? mds::run(daemon) : mds::restore(daemon, dump);
  });
}
