#include "osd/service/osd.h"

#include "common/logging/log.h"
#include "osd/bucket/object_store.h"

namespace cairn::osd {

namespace {

// Service managers and `cairn down` wait 60 s for a daemon.
constexpr Duration kLastPointPatience = 20s;

Result<std::vector<Endpoint>> addressesAt(uint16_t port, const OsdOptions& options,
                                          const Osd::Addresses& addresses) {
  if (addresses) return addresses(port);
  return std::vector<Endpoint>(1, {options.listen.host, port});
}

}  // namespace

Result<void> OsdOptions::takeLiveSettings(const Config& config) {
  const auto hours = DailyHours::parse(config.text("osd.scrub_hours"));
  if (!hours) return fail(Errc::kInvalid, "osd.scrub_hours: " + hours.error().message);
  service.scrub.hours = *hours;
  service.scrub.light = config.duration("osd.scrub_interval");
  service.scrub.deep = config.duration(store.bucket.objects != nullptr ? "osd.bucket_scrub_interval"
                                                                       : "osd.deep_scrub_interval");
  TRY(checkLiveValue("osd.recovery_limit", config.text("osd.recovery_limit")));
  service.throttle = {.rebuildFirst = config.text("osd.priority") == "rebuild",
                      .limitBytesPerSec = config.bytes("osd.recovery_limit")};
  diskWarnings = config.boolean("osd.disk_warnings");
  disk.mostLost = config.duration("osd.disk_patience");
  return {};
}

// Retries on kBusy: an OSD that was just killed counts as up until its lease expires.
Task<Result<Uuid>> Osd::clusterToJoin(Env& env, const OsdOptions& options, Event& stopping,
                                      std::vector<Endpoint> addresses) {
  const TimePoint deadline = env.reactor.now() + options.joinPatience;
  while (true) {
    auto map = co_await askMap(env, options.link.mds, options.joinPatience, stopping);
    CO_TRY(map);
    auto free = mayMakeStore(*map, addresses, options.replace, options.store.directory);
    if (free) co_return map->cluster;
    if (free.error().code != Errc::kBusy || env.reactor.now() >= deadline)
      co_return fail(free.error());
    if (co_await stopping.waitFor(500ms)) co_return fail(Errc::kCanceled, "stopped");
  }
}

Task<Result<std::unique_ptr<Store>>> Osd::openOrCreate(Env& env, const OsdOptions& options,
                                                       Event& stopping,
                                                       const Addresses& addresses) {
  auto opened = co_await Store::open(env, options.store);
  if (opened || opened.error().code != Errc::kNotFound) co_return opened;
  {
    // Check that the port is free before creating anything.
    auto probe = env.network.listen(options.listen);
    CO_TRY(probe);
    (*probe)->close();
  }
  auto at = addressesAt(options.listen.port, options, addresses);
  CO_TRY(at);
  auto cluster = co_await clusterToJoin(env, options, stopping, std::move(*at));
  CO_TRY(cluster);
  auto created = co_await Store::create(env, options.store, *cluster);
  // A size that does not fit is a wrong setting: starting again would not help.
  if (!created && (created.error().code == Errc::kNoSpace || created.error().code == Errc::kTooBig))
    created.error().code = Errc::kInvalid;
  CO_TRY(created);
  env.log.info("store created",
               {{"directory", options.store.directory}, {"cluster", cluster->text()}});
  co_return co_await Store::open(env, options.store);
}

Task<Result<std::unique_ptr<Osd>>> Osd::start(Env& env, OsdOptions options, Event& stopping,
                                              Addresses addresses) {
  auto watched = std::make_unique<Watched>(env);
  auto store = co_await openOrCreate(watched->env, options, stopping, addresses);
  CO_TRY(store);
  if (options.link.incarnation == 0) options.link.incarnation = env.random.next() | 1;
  options.service.incarnation = options.link.incarnation;
  std::unique_ptr<Osd> osd(new Osd(std::move(watched), std::move(options), std::move(*store)));
  if (auto ok = osd->serve(addresses); !ok) {
    co_await osd->stop();
    co_return fail(ok.error());
  }
  co_return osd;
}

Osd::Watched::Watched(Env& env)
    : disk(env.disk, env.reactor.clock()),
      env{.reactor = env.reactor,
          .random = env.random,
          .network = env.network,
          .disk = disk,
          .kv = env.kv,
          .buffers = env.buffers,
          .log = env.log,
          .metrics = env.metrics,
          .keys = env.keys,
          .diskKeys = env.diskKeys} {}

Osd::Osd(std::unique_ptr<Watched> watched, OsdOptions options, std::unique_ptr<Store> store)
    : watched_(std::move(watched)),
      env_(watched_->env),
      options_(std::move(options)),
      store_(std::move(store)),
      map_(env_.reactor.clock()),
      disk_(env_, watched_->disk, options_.disk, [this] { link_.poke(); }),
      link_(env_, linkOptions(), *store_, map_),
      service_(env_, options_.service, *store_, map_, link_,
               [this](const Error& error) { giveUp(error); }),
      server_(env_, service_, options_.limits),
      settled_(env_.reactor),
      failed_(env_.reactor),
      scope_(env_.reactor) {}

Osd::~Osd() = default;

MdsLinkOptions Osd::linkOptions() {
  MdsLinkOptions link = options_.link;
  link.onJoined = [this] { settled_.set(); };
  link.onSettings = [this] { useSettings(); };
  link.fit = [this] { return fit(); };
  if (options_.peerHost) link.detour = [this] { return service_.routes().problem(); };
  if (options_.scanDevices) link.disk = [this] { return devices_.report(); };
  return link;
}

void Osd::useSettings() {
  OsdOptions next = options_;
  const auto taken = next.takeLiveSettings(options_.link.live->current());
  CAIRN_ASSERT(taken.has_value(),
               "the start has checked our own values, and LiveConfig the others");
  disk_.setOptions(next.disk);
  devices_.setMuted(!next.diskWarnings);
  service_.setScrubOptions(next.service.scrub);
  service_.setThrottleOptions(next.service.throttle);
}

Result<void> Osd::fit() const {
  return disk_.fit() ? store_->reachable() : disk_.fit();
}

Result<void> Osd::serve(const Addresses& addresses) {
  TRY(server_.start(options_.listen));
  auto at = addressesAt(server_.port(), options_, addresses);
  TRY(at);
  std::vector<std::string> texts;
  for (const Endpoint& address : *at) texts.push_back(address.text());
  link_.setAddresses(std::move(texts));
  link_.showProgress([this] { return service_.recovery(); }, [this] { return service_.scrub(); },
                     [this] { return service_.activity(); });
  service_.start();
  scope_.spawn(disk_.run());
  devices_.setMuted(!options_.diskWarnings);
  if (options_.scanDevices) scope_.spawn(devices_.run(options_.scanDevices));
  if (options_.peerHost) scope_.spawn(service_.routes().run([this] { return listenForPeers(); }));
  scope_.spawn(keepJoined());
  return {};
}

Result<Endpoint> Osd::listenForPeers() {
  const Endpoint at{options_.peerHost(), server_.port()};
  if (at.host.empty()) return fail(Errc::kNotFound, "this machine has no address in it");
  const std::string& main = options_.listen.host;
  const bool allOfIpv4 = main.empty() || main == "0.0.0.0";
  if (main == at.host || main == "::" || (allOfIpv4 && !at.host.contains(':'))) return at;
  // kBusy: osd.listen may be another name for this address. Peers check which daemon they reach.
  if (auto added = server_.start(at); !added && added.error().code != Errc::kBusy)
    return fail(added.error());
  return at;
}

Task<void> Osd::keepJoined() {
  auto ended = co_await link_.run();
  if (!ended) giveUp(ended.error());
}

void Osd::giveUp(const Error& error) {
  if (failed_.isSet()) return;
  env_.log.error("cannot continue", {{"reason", error.text()}});
  failure_ = error;
  failed_.set();
  settled_.set();
}

Result<void> Osd::health() const {
  if (failed_.isSet()) return fail(failure_);
  TRY(fit());
  if (!map_.leased()) return fail(Errc::kUnavailable, "no lease on the cluster map");
  return {};
}

// Running operations and the last recovery point may wait for a bucket that is slow or down.
Task<void> Osd::limitBucketWaits(ObjectStore& objects, Event& closed) {
  // An earlier failure must not prevent the last point: the bucket may have just returned.
  const TimePoint began = env_.reactor.now(), deadline = began + kLastPointPatience;
  while (!closed.isSet() && !failed_.isSet() && store_->reachable(began) &&
         env_.reactor.now() < deadline)
    co_await closed.waitFor(100ms);
  objects.cancel();
}

Task<void> Osd::stop() {
  disk_.stop();
  devices_.stop();
  Event closed(env_.reactor);
  TaskScope limit(env_.reactor);
  if (ObjectStore* objects = options_.store.bucket.objects)
    limit.spawn(limitBucketWaits(*objects, closed));
  co_await service_.close();
  co_await link_.close();
  co_await server_.close();
  co_await scope_.join();
  co_await store_->close();
  closed.set();
  co_await limit.join();
}

}  // namespace cairn::osd
