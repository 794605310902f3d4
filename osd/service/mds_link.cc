#include "osd/service/mds_link.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/schema/mds.capnp.h"

namespace cairn::osd {

namespace {

// Trying again does not help.
bool hopeless(const Error& error) {
  return error.code == Errc::kWrongCluster || error.code == Errc::kVersion ||
         error.code == Errc::kPermission;
}

// The MDS refuses this registration, for example because another OSD still has our address.
bool refused(const Error& error) {
  return error.code == Errc::kInvalid || error.code == Errc::kBusy;
}

void writeGroups(const std::set<GroupId>& groups, capnp::List<schema::GroupName>::Builder out) {
  uint32_t i = 0;
  for (const GroupId& group : groups) {
    out[i].setPool(group.pool.value);
    out[i++].setPg(group.pg.value);
  }
}

RpcClient::Options clientOptions(Uuid cluster, OsdId self,
                                 std::function<void(const InMessage&)> onPush) {
  RpcClient::Options options;
  options.onPush = std::move(onPush);
  options.self = {schema::Hello::Role::OSD, cluster, self.value};
  options.connectTimeout = 1s;
  options.silenceTimeout = 2s;
  return options;
}

}  // namespace

MdsLink::MdsLink(Env& env, MdsLinkOptions options, Store& store, MapState& map)
    : env_(env),
      options_(std::move(options)),
      store_(store),
      map_(map),
      mds_(
          env, options_.mds,
          clientOptions(store.cluster(), store.osdId(), [this](const InMessage& m) { onPush(m); })),
      held_(store),
      seals_(env.reactor, store),
      interval_(options_.retryEvery),
      beating_(env.reactor),
      wake_(env.reactor) {
  if (store_.osdId()) map_.setSelf(store_.osdId());
}

void MdsLink::onPush(const InMessage& push) {
  const auto news = push.body<schema::MdsPush>();
  if (news.isMapChanged() && news.getMapChanged() > map_.epoch().value) poke();
}

Task<Result<InMessage>> MdsLink::call(OutMessage message, Duration timeout) {
  auto answer = co_await mds_.call(std::move(message), timeout);
  if (answer) co_return answer;
  Error error = answer.error();
  error.message = "MDS " + mds_.asked().endpoint().text() + ": " + error.message;
  co_return fail(std::move(error));
}

Task<Result<void>> MdsLink::chooseAddress() {
  constexpr Duration kPatience = 10s;  // longer than the MDS tries
  std::string problems;
  for (const std::string& candidate : candidates_) {
    OutMessage m;
    auto r = m.body<schema::MdsRequest>().initReach();
    r.setAddr(candidate);
    r.setIncarnation(options_.incarnation);
    auto answer = co_await call(std::move(m), kPatience);
    if (!answer && answer.error().code == Errc::kNotSupported) {  // an MDS of the first release
      addr_ = candidates_.front();
      co_return Result<void>{};
    }
    CO_TRY(answer);
    auto reply = answer->body<schema::MdsReply>();
    if (!reply.isUnreached())
      co_return fail(Errc::kBadMessage, "unexpected answer to a reach request");
    if (reply.getUnreached().size() == 0) {
      addr_ = candidate;
      co_return Result<void>{};
    }
    problems += (problems.empty() ? "" : "; ") + candidate + ": " + reply.getUnreached().cStr();
  }
  if (store_.osdId()) {  // a registered OSD continues: other peers may reach it
    env_.log.warning("the metadata server does not reach this OSD", {{"reason", problems}});
    addr_ = candidates_.front();
    co_return Result<void>{};
  }
  co_return fail(Errc::kInvalid,
                 "the metadata server does not reach this OSD (" + problems +
                     "): set osd.advertise to an address of this machine that the others know, "
                     "and open its port in the firewall");
}

Task<Result<void>> MdsLink::enroll() {
  if (addr_.empty()) CO_TRY(co_await chooseAddress());
  auto runs = co_await held_.recordRun(options_.incarnation);
  CO_TRY(runs);
  OutMessage m;
  auto r = m.body<schema::MdsRequest>().initMutate().initOsdRegister();
  r.initUuid().setHi(store_.uuid().hi);
  r.getUuid().setLo(store_.uuid().lo);
  r.setAddr(addr_);
  r.setHost(options_.host);
  r.setRack(options_.rack);
  r.setDeviceClass(options_.deviceClass);
  r.setBytesTotal(store_.space().totalBytes);
  r.setBytesUsed(store_.space().usedBytes);
  r.setPid(options_.pid);
  r.setIncarnation(options_.incarnation);
  r.setRuns(kj::ArrayPtr<const uint64_t>(runs->data(), runs->size()));
  r.setProgress(1 + store_.logged());
  auto answer = co_await call(std::move(m), options_.callTimeout);
  CO_TRY(answer);
  auto reply = answer->body<schema::MdsReply>();
  if (!reply.isId() || reply.getId() == 0 || reply.getId() > UINT32_MAX)
    co_return fail(Errc::kBadMessage, "the MDS gave no OSD id");
  OsdId id{static_cast<uint32_t>(reply.getId())};
  if (store_.osdId() && store_.osdId() != id)
    co_return fail(Errc::kWrongCluster,
                   "this store is osd." + std::to_string(store_.osdId().value) +
                       " but the MDS calls it osd." + std::to_string(id.value) +
                       ": the MDS lost its data or was replaced; restore it");
  if (!store_.osdId()) CO_TRY(co_await store_.recordOsdId(id));
  map_.setSelf(id);
  mds_.setIdentity({schema::Hello::Role::OSD, store_.cluster(), id.value});
  env_.log.info("registered", {{"osd", id.value}, {"addr", addr_}});
  store_.accepted();
  enrolled_ = true;
  co_return Result<void>{};
}

Task<Result<void>> MdsLink::beat() {
  OutMessage m;
  auto h = m.body<schema::MdsRequest>().initHeartbeat();
  h.setOsd(map_.self().value);
  h.setIncarnation(options_.incarnation);
  h.setMapEpoch(map_.epoch().value);
  h.setBytesUsed(store_.space().usedBytes);
  h.setBytesTotal(store_.space().totalBytes);
  h.setBytesReserved(store_.space().reservedBytes);
  h.setNearlyFull(store_.space().nearlyFull);
  h.setBadBlocks(store_.damage().badBlocks);
  h.setLastBadNs(store_.damage().lastNs);
  if (recovery_) {
    const RecoveryProgress now = recovery_();
    auto r = h.initRecovery();
    r.setChunksLeft(now.chunksLeft);
    r.setBytesLeft(now.bytesLeft);
    r.setBytesDone(now.bytesDone);
    r.setSlowedTo(now.slowedTo);
  }
  if (scrub_) {
    const ScrubProgress now = scrub_();
    auto s = h.initScrub();
    s.setGroupsLeft(now.groupsLeft);
    s.setErrorsFound(now.errorsFound);
    s.setErrorsRepaired(now.errorsRepaired);
    s.setUnrepairable(now.unrepairable);
    s.setOldestNs(now.oldestNs);
    writeGroups(now.damaged, s.initDamaged(static_cast<uint32_t>(now.damaged.size())));
    writeGroups(now.kept, s.initKept(static_cast<uint32_t>(now.kept.size())));
  }
  if (activity_) activity_().write(h.initActivity());
  const Result<void> fit = options_.fit();
  if (!fit) h.setUnfit(fit.error().message);
  if (const auto upkeep = store_.upkeep(); !upkeep) h.setUpkeep(upkeep.error().message);
  if (options_.detour) h.setDetour(options_.detour());
  if (options_.live != nullptr) writeUsedSettings(options_.live->used(), h.initSettings());
  if (options_.disk) options_.disk().write(h.initDisk());
  h.setUnleased(!map_.leased());
  h.setHeldEpoch(held_.epoch().value);
  h.setProgress(1 + store_.logged());
  const bool tells = std::exchange(tellHeld_, false);
  if (tells) CO_TRY(held_.write(h.initHeld()));
  const TimePoint sentAt = env_.reactor.now();  // the lease counts from here
  auto answer = co_await call(std::move(m), options_.callTimeout);
  if (!answer) {
    // Not a connection error: the MDS does not know this incarnation, so register again.
    if (!answer.error().retryable() && answer.error().code != Errc::kCanceled) enrolled_ = false;
    co_return fail(answer.error());
  }
  // Report readiness: the MDS waits for other OSDs, which may be started only after this one.
  if (tells) noteJoined();
  auto reply = answer->body<schema::MdsReply>();
  if (!reply.isHeartbeat()) co_return fail(Errc::kBadMessage, "unexpected answer to a heartbeat");
  auto news = reply.getHeartbeat();
  adoptSettings(news);  // before the first lease lets background work begin
  const Duration lease = std::chrono::milliseconds(news.getLeaseMs());
  if (news.getWantHeld()) {
    tellHeld_ = true;
    poke();
  }
  if (news.hasMap()) {
    ClusterMap map = ClusterMap::read(news.getMap());
    if (map.cluster != store_.cluster())
      co_return fail(Errc::kWrongCluster, "the MDS sent the map of cluster " + map.cluster.text() +
                                              ", the store belongs to " + store_.cluster().text());
    const uint64_t epoch = map.epoch.value;
    if (map.epoch > map_.epoch()) env_.log.info("map changed", {{"epoch", epoch}});
    // Keep the map only if we get a lease to act on it.
    if (lease != Duration::zero()) CO_TRY(co_await held_.keep(map));
    map_.adopt(std::move(map));
  }
  if (MapEpoch{news.getEpoch()} != map_.epoch())
    co_return fail(Errc::kBadMessage, "the MDS is at map epoch " + std::to_string(news.getEpoch()) +
                                          ", this OSD at " + std::to_string(map_.epoch().value));
  if (lease == Duration::zero()) {
    // The MDS lets us rest. Confirm at once, so that it need not wait for our lease to expire.
    if (map_.leased()) {
      env_.log.warning("this OSD stops serving for now: other OSDs take over");
      map_.surrender();
      poke();
    }
    co_return Result<void>{};
  }
  CO_TRY(co_await held_.keep(*map_.map()));
  map_.renew(map_.epoch(), sentAt, lease, MapEpoch{news.getAdopted()});
  seals_.offer({news.getSeal().begin(), news.getSeal().end()});
  interval_ = std::clamp<Duration>(lease / 5, 20ms, 1s);
  if (map_.leased()) noteJoined();
  co_return Result<void>{};
}

void MdsLink::adoptSettings(schema::MapReply::Reader news) {
  if (options_.live == nullptr || !news.hasSettings()) return;
  SettingValues values;
  for (auto setting : news.getSettings()) values[setting.getName()] = setting.getValue().cStr();
  if (!options_.live->adopt(values)) return;
  options_.onSettings();
  poke();  // reports the new values
}

void MdsLink::noteJoined() {
  if (!std::exchange(joined_, true) && options_.onJoined) options_.onJoined();
}

Task<Result<void>> MdsLink::step() {
  ++steps_;
  // A message from the network may be malformed anywhere; its accessors say so by throwing.
  Result<void> result = fail(Errc::kBadMessage, "the MDS's answer is not readable");
  try {
    if (!enrolled_) CO_TRY(co_await enroll());
    result = co_await beat();
  } catch (const kj::Exception&) {  // `result` already holds the error
  }
  co_return result;
}

void MdsLink::note(const Result<void>& outcome) {
  if (!outcome && outcome_)
    env_.log.warning(refused(outcome.error()) ? "MDS refuses this OSD" : "MDS is unreachable",
                     {{"reason", outcome.error().message}});
  if (outcome && !outcome_) env_.log.info("MDS is back");
  outcome_ = outcome;
}

Task<Result<void>> MdsLink::run() {
  // A copy of a running OSD has the same id, so the MDS closes the connection of one when the other
  // connects. The copy therefore retries slowly, and a lost connection does not renew its patience.
  constexpr Duration kAfterInvalid = 1s;
  Duration refusedFor{};
  TimePoint triedAt = env_.reactor.now();
  while (!closed_) {
    Result<void> outcome;
    {
      auto guard = co_await beating_.lock();
      if (closed_) break;
      outcome = co_await step();
    }
    if (closed_) break;
    // Heartbeats of an OSD whose store has stopped would keep other OSDs from taking over. A store
    // that was canceled has not failed.
    if (auto alive = store_.alive(); !alive && alive.error().code != Errc::kCanceled)
      co_return alive;
    note(outcome);
    if (!outcome && hopeless(outcome.error())) co_return outcome;
    const TimePoint before = std::exchange(triedAt, env_.reactor.now());
    if (outcome || outcome.error().code == Errc::kBusyTryLater)
      refusedFor = {};
    else if (refused(outcome.error()))
      refusedFor += triedAt - before;
    if (refusedFor > options_.refusalPatience) co_return outcome;
    Duration pause = outcome ? interval_ : options_.retryEvery;
    if (!outcome && outcome.error().code == Errc::kInvalid) pause = kAfterInvalid;
    // A push says that there is a newer map.
    if (!std::exchange(poked_, false)) co_await wake_.waitFor(pause);
    wake_.reset();
    if (closed_) break;
  }
  co_return Result<void>{};
}

Task<Result<void>> MdsLink::refresh(MapEpoch atLeast) {
  // Only one attempt runs at a time, whatever the number of callers and their epochs. If an attempt
  // began while a caller waited, the caller starts no other, even after a failure.
  if (closed_) co_return fail(Errc::kCanceled, "closing");
  const uint64_t before = steps_;
  auto guard = co_await beating_.lock();
  if (closed_) co_return fail(Errc::kCanceled, "closing");
  if (map_.epoch() >= atLeast || steps_ > before) co_return Result<void>{};
  co_return co_await step();
}

void MdsLink::poke() {
  poked_ = true;
  wake_.set();
}

Task<Result<void>> MdsLink::report(std::vector<GroupReport> changes) {
  if (closed_) co_return fail(Errc::kCanceled, "closing");
  OutMessage m;
  auto list = m.body<schema::MdsRequest>().initMutate().initGroupReport(
      static_cast<uint32_t>(changes.size()));
  for (uint32_t i = 0; i < changes.size(); ++i) {
    list[i].setPool(changes[i].group.pool.value);
    list[i].setPg(changes[i].group.pg.value);
    list[i].setEpoch(changes[i].epoch.value);
    list[i].setMember(changes[i].member.value);
    list[i].setKind(changes[i].synced ? schema::GroupChange::Kind::SYNCED
                                      : schema::GroupChange::Kind::FAILED);
  }
  auto answer = co_await call(std::move(m), options_.callTimeout);
  CO_TRY(answer);
  co_return co_await refresh(MapEpoch{map_.epoch().value + 1});
}

Task<void> MdsLink::close() {
  closed_ = true;
  poke();
  co_await mds_.close();
  auto guard = co_await beating_.lock();  // all earlier waiters have seen closed_
  co_await seals_.close();
}

Task<Result<ClusterMap>> askMap(Env& env, std::vector<Endpoint> mds, Duration patience,
                                Event& stop) {
  const TimePoint deadline = env.reactor.now() + patience;
  for (size_t i = 0;; i = (i + 1) % mds.size()) {
    MdsClients client(env, {mds[i]}, clientOptions({}, {}, {}));
    const auto request = [] {
      OutMessage m;
      m.body<schema::MdsRequest>().setMap(0);
      return m;
    };
    auto answer = co_await client.callAny(request, 2s);
    const Identity peer = client.asked().peerIdentity();
    co_await client.close();
    Error error = answer ? Error(Errc::kUnavailable, "it does not say which cluster it belongs to")
                         : answer.error();
    if (peer.cluster && peer.role != schema::Hello::Role::MDS) {
      error = Error(Errc::kUnavailable, "that is not a metadata server");
    } else if (answer) {
      try {
        auto reply = answer->body<schema::MdsReply>();
        if (reply.isMap() && reply.getMap().hasMap()) {
          ClusterMap map = ClusterMap::read(reply.getMap().getMap());
          if (map.cluster) co_return map;
        }
      } catch (const kj::Exception&) {  // `error` is already set
      }
    }
    if (error.code == Errc::kVersion || error.code == Errc::kPermission) co_return fail(error);
    if (co_await stop.waitFor(200ms)) co_return fail(Errc::kCanceled, "stopped");
    if (env.reactor.now() >= deadline)
      co_return fail(Errc::kUnavailable, mds[i].text() + ": no metadata server answers there (" +
                                             error.message + "); start it, or correct osd.mds");
  }
}

}  // namespace cairn::osd
