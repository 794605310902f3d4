// cairn-osd: serves one disk. See cairn-osd(8).
#include <CLI/CLI.hpp>
#include <cstdio>

#include "common/daemon/daemon.h"
#include "common/disk/open_direct.h"
#include "common/logging/log.h"
#include "common/net/own_address.h"
#include "common/net/subnet.h"
#include "common/reactor/uring_reactor.h"
#include "osd/bucket/s3_store.h"
#include "osd/device_signature.h"
#include "osd/devices/scanner.h"
#include "osd/rebuild.h"
#include "osd/service/osd.h"

namespace cairn::osd {
namespace {

struct Arguments {
  std::string check;  // directory, or none
  std::optional<std::string> rebuild;
};

StoreOptions storeOptions(const Config& config, ObjectStore* bucket) {
  StoreOptions store;
  store.directory = config.text("osd.data");
  if (const std::string& device = config.text("osd.device"); !device.empty()) store.device = device;
  store.signatureOf = deviceSignature;
  store.reserveAgain = reserveAgain;
  store.sizeBytes = config.bytes("osd.size");
  // A store grows to osd.size only if that setting was given explicitly.
  store.sizeIsChosen = config.source("osd.size") != "default";
  store.grow = config.boolean("osd.grow");
  store.walBytes = config.bytes("osd.wal_bytes");
  store.cacheBytes = config.bytes("osd.cache_bytes");
  store.reserveBytes = config.bytes("osd.reserve");
  if (config.boolean("osd.discard")) store.discardPause = 1s;
  store.logInDirectory = config.text("osd.wal_location") == "data";
  if (config.source("osd.memory_cache") != "default" || config.text("osd.class") == "hdd")
    store.memoryCacheBytes = config.bytes("osd.memory_cache");
  store.ssdCacheBytes = config.bytes("osd.ssd_cache");
  store.bucket = {bucket, config.bytes("osd.bucket_spool"), config.duration("osd.bucket_delay")};
  if (const Duration interval = config.duration("osd.bucket_point_interval"); interval != 0s)
    store.bucket.pointInterval = interval;
  return store;
}

// Null if the data is on a local disk.
Result<std::unique_ptr<ObjectStore>> bucketOf(Daemon& daemon) {
  const Config& config = daemon.config();
  if (config.text("osd.bucket").empty()) return nullptr;
  if (!config.text("osd.device").empty())
    return fail(Errc::kInvalid, "osd.bucket and osd.device are both set; unset one of them");
  TRY(config.require("osd.bucket_credentials"));
  return makeS3Store(dynamic_cast<UringReactor&>(daemon.env().reactor), config.text("osd.bucket"),
                     config.text("osd.bucket_credentials"));
}

Replace replaceOf(const std::string& text) {
  if (text == "always") return Replace::kAlways;
  return text == "spared" ? Replace::kSpared : Replace::kNever;
}

Result<OsdOptions> osdOptions(const Config& config, ObjectStore* bucket) {
  TRY(config.require("osd.data"));
  OsdOptions o;
  o.store = storeOptions(config, bucket);
  auto listen = parseEndpoint(config.text("osd.listen"));
  TRY(listen);
  o.listen = *listen;
  if (const std::string& text = config.text("osd.peer_network"); !text.empty()) {
    const auto subnet = Subnet::parse(text);
    if (!subnet) return fail(Errc::kInvalid, "osd.peer_network: " + subnet.error().message);
    o.peerHost = [subnet] { return subnet->ownAddress(); };
  }
  auto mds = parseEndpoints(config.text("osd.mds"));
  TRY(mds);
  o.link.mds = *mds;
  o.link.host = config.isSet("osd.host") ? config.text("osd.host") : Daemon::hostName();
  o.link.rack = config.text("osd.rack");
  TRY(o.takeLiveSettings(config));
  o.link.deviceClass =
      bucket ? schema::DeviceClass::CLOUD : classNamed(config.text("osd.class")).value();
  DeviceScanner scanner({o.store.directory, config.text("osd.device")}, config.text("osd.smart"));
  o.scanDevices = [scanner](WallNs now) mutable { return scanner.scan(now); };
  o.link.pid = Daemon::pid();
  o.replace = replaceOf(config.text("osd.replace"));
  return o;
}

// The addresses of this OSD: from the settings, or else detected on this machine.
Result<std::vector<Endpoint>> addresses(const Daemon& daemon, uint16_t port) {
  const Config& config = daemon.config();
  auto listen = parseEndpoint(config.text("osd.listen"));
  TRY(listen);
  const bool everywhere = listen->host.empty() || listen->host == "0.0.0.0" || listen->host == "::";
  if (!everywhere || config.isSet("osd.advertise")) {
    auto one = daemon.advertised(port);
    TRY(one);
    return std::vector<Endpoint>(1, *one);
  }
  auto mds = parseEndpoints(config.text("osd.mds"));
  TRY(mds);
  std::vector<Endpoint> out;
  for (std::string& host : ownAddresses(Daemon::hostName(), mds->front()))
    out.push_back({std::move(host), port});
  return out;
}

// Runs the offline checker. Prints findings and a summary; returns 1 if there are findings.
Task<Result<int>> check(Daemon& daemon, ObjectStore* bucket, std::string directory) {
  StoreOptions store = storeOptions(daemon.config(), bucket);
  store.directory = directory;
  auto report = [](const std::string& line) { std::printf("%s\n", line.c_str()); };
  auto found = co_await checkStore(daemon.env(), std::move(store), report);
  CO_TRY(found);
  std::printf("%s: %llu chunks, %llu blocks, %llu bad blocks, %llu other errors: %s\n",
              directory.c_str(), static_cast<unsigned long long>(found->chunks),
              static_cast<unsigned long long>(found->blocks),
              static_cast<unsigned long long>(found->badBlocks),
              static_cast<unsigned long long>(found->otherErrors),
              found->clean() ? "clean" : "damaged");
  co_return found->clean() ? 0 : 1;
}

// Wakes the main task when the OSD cannot go on.
Task<void> watchFailure(Osd& osd, Event& over) {
  co_await osd.failed().wait();
  over.set();
}

Task<void> watchStopping(Daemon& daemon, Event& over) {
  co_await daemon.stopping().wait();
  over.set();
}

Task<void> watchSettled(Daemon& daemon, Osd& osd) {
  co_await osd.settled().wait();
  if (osd.failed().isSet() || daemon.stopping().isSet()) co_return;
  daemon.env().log.setComponent("osd." + std::to_string(osd.id().value));
  daemon.ready(osd.address());
}

// A machine's mounts and logins wait for this service, so an unreachable MDS must not block it.
struct BootGoesOn final : Timer {
  explicit BootGoesOn(Reactor& reactor) : Timer(reactor) { arm(reactor.now() + 10s); }
  void fire() override { notifyServiceManager("READY=1"); }
};

Task<Result<int>> serve(Daemon& daemon, ObjectStore* bucket, bool& opened) {
  BootGoesOn boot(daemon.env().reactor);
  auto options = osdOptions(daemon.config(), bucket);
  CO_TRY(options);
  options->link.live = &daemon.live();
  auto started = co_await Osd::start(daemon.env(), std::move(*options), daemon.stopping(),
                                     [&daemon](uint16_t port) { return addresses(daemon, port); });
  if (!started && started.error().code == Errc::kCanceled) co_return 0;
  CO_TRY(started);
  opened = true;
  Osd& osd = **started;
  daemon.setHealth([&osd] { return osd.health(); });
  Event over(daemon.env().reactor);
  TaskScope scope(daemon.env().reactor);
  scope.spawn(watchSettled(daemon, osd));
  scope.spawn(watchFailure(osd, over));
  scope.spawn(watchStopping(daemon, over));
  co_await over.wait();
  const bool failed = osd.failed().isSet();
  const Error why = osd.failure();
  daemon.setHealth({});
  co_await osd.stop();
  // Wake the remaining watchers, so that they end.
  daemon.stopping().set();
  osd.failed().set();
  osd.settled().set();
  co_await scope.join();
  if (failed) co_return fail(why);
  // The last checkpoint may have failed. If it was only canceled, the next start completes it.
  if (auto alive = osd.store().alive(); !alive && alive.error().code != Errc::kCanceled)
    co_return fail(alive.error());
  co_return 0;
}

Task<Result<int>> rebuild(Daemon& daemon, ObjectStore* bucket, std::string which) {
  auto options = osdOptions(daemon.config(), bucket);
  CO_TRY(options);
  CO_TRY(co_await rebuildOsd(daemon.env(), std::move(*options), which, daemon.stopping()));
  co_return 0;
}

// Opening the store can wait for the bucket, and a signal must end that wait. Once the store is
// open, Osd::stop() limits the waits.
Task<void> cancelWhenStopping(Daemon& daemon, ObjectStore& bucket, const bool& opened) {
  co_await daemon.stopping().wait();
  if (!opened) bucket.cancel();
}

Task<Result<int>> run(Daemon& daemon, Arguments arguments) {
  auto bucket = bucketOf(daemon);
  CO_TRY(bucket);
  if (!arguments.check.empty()) co_return co_await check(daemon, bucket->get(), arguments.check);
  TaskScope scope(daemon.env().reactor);
  bool opened = false;
  if (*bucket) scope.spawn(cancelWhenStopping(daemon, **bucket, opened));
  auto outcome = arguments.rebuild ? co_await rebuild(daemon, bucket->get(), *arguments.rebuild)
                                   : co_await serve(daemon, bucket->get(), opened);
  daemon.stopping().set();
  co_await scope.join();
  co_return outcome;
}

}  // namespace
}  // namespace cairn::osd

int main(int argc, char** argv) {
  using namespace cairn;
  osd::Arguments arguments;
  DaemonSpec spec;
  spec.program = "cairn-osd";
  spec.description = "Serves one disk to a Cairn cluster.";
  spec.section = "osd";
  spec.settings = osdSettings();
  spec.addOptions = [&arguments](CLI::App& app) {
    app.add_option("--check", arguments.check,
                   "Verify the store of a stopped OSD and exit: 0 clean, 1 with findings")
        ->type_name("DIR");
    app.add_option("--rebuild", arguments.rebuild,
                   "Rebuild the lost directory of this OSD from its bucket, and exit")
        ->excludes("--check")
        ->type_name("ID");
  };
  spec.registeredBytes = 64 * kMiB;
  spec.isErrand = [&arguments] { return !arguments.check.empty() || arguments.rebuild; };
  return runDaemon(argc, argv, spec,
                   [&arguments](Daemon& daemon) { return osd::run(daemon, arguments); });
}
