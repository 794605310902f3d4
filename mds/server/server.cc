#include "mds/server/server.h"

#include <algorithm>

#include "common/cluster/capacity.h"
#include "common/cluster/health.h"
#include "common/logging/log.h"
#include "mds/audit/auditor.h"
#include "mds/server/admission.h"
#include "mds/server/pool_bytes.h"
#include "mds/server/status.h"
#include "mds/tiering/service.h"

namespace cairn::mds {
namespace {

// The inode that a mutation left open for its session: a file created and opened, or an inode
// removed and kept. An entry has chunks only if its file was opened.
InodeId openedBy(const Applied& answer) {
  if (answer.code != Errc::kOk || answer.reply.empty()) return {};
  FlatReader reader({reinterpret_cast<const uint8_t*>(answer.reply.data()), answer.reply.size()});
  auto reply = reader.root<schema::MdsReply>();
  if (reply.getKept() != 0) return InodeId{reply.getKept()};
  if (!reply.isEntry() || reply.getEntry().getChunks().size() == 0) return {};
  return InodeId{reply.getEntry().getAttr().getIno()};
}

// `answer` can be of another kind: a client that reuses a sequence number gets the stored reply.
std::vector<InodeId> purgedBy(const Applied& answer) {
  std::vector<InodeId> purged;
  if (answer.code != Errc::kOk || answer.reply.empty()) return purged;
  FlatReader reader({reinterpret_cast<const uint8_t*>(answer.reply.data()), answer.reply.size()});
  if (auto reply = reader.root<schema::MdsReply>(); reply.isPurged())
    for (uint64_t ino : reply.getPurged()) purged.emplace_back(ino);
  return purged;
}

}  // namespace

BackupOptions ServerOptions::dumps() const {
  BackupOptions o = backup;
  o.reserve = 2 * reserve;
  return o;
}

Server::Server(Env& env, StateMachine& state, ServerOptions options)
    : env_(env),
      state_(state),
      options_(std::move(options)),
      proposer_(
          env, state, [this](schema::Command::Reader c, const Applied& r) { applied(c, r); },
          [this] { afterGroup(); }),
      sessions_(options_.sessionTimeout),
      leases_(env, sessions_, [this](const Recall& r) { pushRecall(r); }),
      locks_(
          env.reactor, sessions_, [this](const LockGrant& g) { pushGrant(g); },
          [this](const LockProbe& p) { pushProbe(p); }),
      queries_(state, leases_),
      names_(env.reactor),
      removals_(env.reactor),
      osds_(env, state, proposer_, {options_.osdLease, options_.osdOutAfter}),
      reports_(env, state, proposer_, osds_),
      garbage_(env, state, proposer_, options_.gcInterval),
      orphans_(env, state, proposer_, sessions_),
      leaks_(env, state, proposer_),
      space_(env, options_.directory, options_.reserve),
      changes_(env, options_.dumps(), options_.cluster, state.mark()),
      backups_(env, state, options_.dumps(), &changes_),
      search_(env, state, proposer_, [this] { return removedSnapshots_.journalLoss(); }),
      stopped_(env.reactor),
      scope_(env.reactor) {
  sessions_.patience = {options_.clientLease + options_.clientLease / 4, options_.outageGrace,
                        options_.outageTimeout};
  proposer_.continueFrom(options_.lastCommandNs);
  proposer_.onFatal = [this](const Error& error) {
    env_.log.error("fatal error: the metadata cannot be changed any more",
                   {{"reason", error.text()}});
    if (options_.onFatal) options_.onFatal(error);
  };
  auditor_ = std::make_unique<Auditor>(env, state, proposer_, options_.directory + "/audit",
                                       options_.audit);
  leases_.readOnly = [this](InodeId ino) { return readOnly_.covers(ino); };
  leases_.watched = [&trail = state.trail()](const Inode& inode) { return trail.watched(inode); };
  tiering_ = std::make_unique<TierService>(
      env, state, proposer_, leases_, sessions_, removals_, osds_, journal_,
      TierService::Options{.clientLease = options_.clientLease,
                           .clientUs = [this] { return activity().opsUs; }});
}

// A member of a group goes on as a follower, and must not show the figures of its last term.
Server::~Server() {
  if (serving_) env_.metrics.beforeRender({});
  for (std::string_view name : gauges_) env_.metrics.removeGauge(std::string(name));
}

Result<void> Server::onCommitted(LogIndex first, std::span<const Bytes> commands) {
  TRY(proposer_.onCommitted(first, commands));
  for (size_t i = 0; i < commands.size(); ++i) changes_.add(LogIndex(first.value + i), commands[i]);
  return {};
}

Task<Result<void>> Server::start(CommandLog& log) {
  log_ = &log;
  proposer_.attach(log);
  checkpointer_ = std::make_unique<Checkpointer>(env_, state_, log, &changes_);
  const Uuid found = state_.map().cluster;
  if (found && found != options_.cluster)
    co_return fail(Errc::kWrongCluster, "the metadata belongs to cluster " + found.text() +
                                            ", the directory to " + options_.cluster.text());
  if (!found) {
    Draft draft;
    auto b = draft.mutation().initBootstrap();
    b.initCluster().setHi(options_.cluster.hi);
    b.getCluster().setLo(options_.cluster.lo);
    b.setReplicas(options_.replicas);
    auto made = co_await proposer_.propose(std::move(draft));
    CO_TRY(made);
    env_.log.info("new cluster", {{"cluster", options_.cluster.text()}});
  }
  CO_TRY(co_await auditor_->start());
  before_ = state_.map().epoch;
  Draft started;
  started.mutation().setStarted();
  auto jumped = co_await proposer_.propose(std::move(started));
  CO_TRY(jumped);
  if (state_.mapLost()) CO_TRY(co_await beginTimeline());
  CO_TRY(readOnly_.load());
  CO_TRY(co_await tiering_->start());
  if (state_.mapLost()) CO_TRY(co_await removedSnapshots_.renameRevived());
  const TimePoint now = env_.reactor.now();
  for (const SessionInfo& s : state_.sessions()) {
    sessions_.addKnown(s.id, now, s.batches());
    if (s.key) keyOf_[s.id] = s.key;
  }
  CO_TRY(state_.answers([this](SessionId session, uint64_t seq, const Applied& answer) {
    if (const InodeId ino = openedBy(answer)) sessions_.noteMade(session, seq, ino);
  }));
  // A run grants less than one lease per nanosecond, so serials based on the clock grow from run to
  // run. If the clock was set back, reclaims report the serials that sessions have seen.
  leases_.start(now, static_cast<uint64_t>(std::max<WallNs>(env_.reactor.wallNow(), 1)));
  leases_.fencedUnknown(dataFence());
  locks_.start(now);
  osds_.start();
  settings_.reload();
  history_.start(options_.id, options_.host);
  serving_ = true;
  afterGroup();
  co_await keyExpiry_.expireDue();  // before an OSD gets a lease
  orphans_.kick();
  addGauges();
  scope_.spawn(tick());
  scope_.spawn(eachSecond());
  if (!options_.directory.empty()) scope_.spawn(watchSpace());
  scope_.spawn(garbage_.run());
  scope_.spawn(orphans_.run());
  scope_.spawn(tiering_->run(stopped_));
  scope_.spawn(quotas_.run(stopped_));
  scope_.spawn(trash_.run(stopped_));
  marker_.readRules();
  scope_.spawn(marker_.run(stopped_));
  // Until an OSD has reported, this metadata may be an old copy. Until all sessions have reclaimed,
  // any file may be open.
  const auto unsure = [this] {
    return met_.empty() || search_.lasts() || sessions_.unreclaimed() != 0;
  };
  scope_.spawn(expiry_.run(stopped_, unsure));
  scope_.spawn(sealer_.run(stopped_, unsure));
  scope_.spawn(removedSnapshots_.run(stopped_));
  scope_.spawn(keepSchedules());
  scope_.spawn(fillParents());
  scope_.spawn(checkpoints());
  writingChanges_.spawn(changes_.run());
  scope_.spawn(backups_.run());
  co_return Result<void>{};
}

Task<void> Server::close() {
  stopped_.set();
  removedSnapshots_.kick();
  scheduler_.leave();
  orphans_.stop();
  // The commands of these four may wait for a checkpoint.
  co_await history_.flush();
  co_await marker_.flush();
  co_await osds_.recordProgress();
  co_await auditor_->close();
  if (checkpointer_) checkpointer_->stop();
  endDump();
  co_await garbage_.stop();
  co_await scope_.join();
  changes_.stop();
  co_await writingChanges_.join();
  // Spares the next start the replay; the log has it all anyway.
  if (checkpointer_ && serving_) (void)co_await checkpointer_->checkpoint();
}

Identity Server::identity() {
  return {schema::Hello::Role::MDS, state_.map().cluster, options_.id};
}

Task<Result<void>> Server::onHello(const Identity& peer) {
  const SessionId session{peer.role == schema::Hello::Role::CLIENT ? peer.peer : 0};
  CO_TRY(checkKey(peer.key.id, session));
  if (session) co_return sessions_.touch(session, env_.reactor.now());
  co_return Result<void>{};
}

void Server::onConnected(RpcPeer& peer) {
  const Identity& who = peer.identity();
  const bool client = who.role == schema::Hello::Role::CLIENT;
  const SessionId session = client ? SessionId{who.peer} : SessionId{};
  peers_.emplace_back(peer, session);
  if (who.role == schema::Hello::Role::OSD)
    peers_.back().osd = OsdId(static_cast<uint32_t>(who.peer));
  peerAt_[&peer] = std::prev(peers_.end());
  if (session) peerOf_[session] = &peer;
}

void Server::onClosing(RpcPeer& peer) {
  callerOf(peer).leave();
}

void Server::onDisconnected(RpcPeer& peer) {
  auto at = peerAt_.find(&peer);
  if (at == peerAt_.end()) return;
  tiering_->disconnected(callerOf(peer));
  forgetSession(peer);
  peers_.erase(at->second);
  peerAt_.erase(at);
}

// Stops sending the session's pushes over this connection.
void Server::forgetSession(RpcPeer& peer) {
  auto newest = peerOf_.find(peerAt_.at(&peer)->session);
  if (newest != peerOf_.end() && newest->second == &peer) peerOf_.erase(newest);
}

// Restored metadata repeats old versions and epochs, but the OSDs have newer data. So until the map
// is found, the value is one that no client has seen. Clients only test it for equality.
MapEpoch Server::dataFence() {
  return state_.mapLost() ? MapEpoch(env_.random.next() >> 1) : state_.fenceEpoch();
}

Task<Result<OutMessage>> Server::handle(const InMessage& request, RpcPeer& peer) {
  auto body = request.body<schema::MdsRequest>();
  OpTimer timer(metricsOf(body), env_.reactor.clock());
  auto answer = co_await dispatch(body, peer);
  timer.done(answer);
  if (const Credential& key = peer.identity().key; answer && key.confined())
    CO_TRY(completeForConfined(key, body, answer->header().getBody().getAs<schema::MdsReply>()));
  // The receiver's next data requests must not see late writes of a fenced session.
  if (const MapEpoch fence = state_.fenceEpoch(); answer && fence != MapEpoch{})
    answer->header().getBody().getAs<schema::MdsReply>().setBarrier(fence.value);
  co_return answer;
}

// Dropped where the session is not connected: it is sent again once the session has reclaimed.
void Server::pushRecall(const Recall& recall) {
  auto to = peerOf_.find(recall.session);
  if (to == peerOf_.end()) return;
  OutMessage push;
  auto body = push.body<schema::MdsPush>().initRecall();
  body.setIno(recall.ino.value);
  body.setSerial(recall.serial);
  body.setToRead(recall.keep == LeaseMode::kRead);
  to->second->push(std::move(push));
}

OpMetrics& Server::metricsOf(schema::MdsRequest::Reader request) {
  OpMetrics*& op = metrics_[operationName(request)];
  if (op == nullptr) op = &env_.metrics.op(std::string(operationName(request)));
  return *op;
}

// Called for every command, in the order of the log.
void Server::applied(schema::Command::Reader command, const Applied& result) {
  if (!serving_) return;  // start() reads the replayed state afterwards
  auto mutation = command.getMutation();
  if (result.code == Errc::kOk) history_.applied(mutation);
  using Kind = schema::Mutation::Which;
  switch (mutation.which()) {
    case Kind::REMOVE:
    case Kind::RENAME:
      if (const InodeId kept = openedBy(result))
        sessions_.noteOpen(SessionId{command.getSession()}, kept);
      orphans_.kick();
      break;
    case Kind::SETATTR:
      if (const auto set = mutation.getSetattr(); set.getSetSize() && result.code == Errc::kOk)
        quotas_.reservations().lower(SessionId{command.getSession()}, InodeId{set.getIno()}, 0);
      [[fallthrough]];
    case Kind::REMOVE_CHUNKS:
      orphans_.kick();
      break;
    case Kind::RELEASE_ORPHAN:
      orphans_.kick();
      forgetIfGone(InodeId{mutation.getReleaseOrphan().getIno()});
      break;
    case Kind::PURGE:
      forgetIfGone(InodeId{mutation.getPurge().getIno()});
      break;
    case Kind::TRASH_PURGE:
    case Kind::TRASH_EXPIRE:
      for (InodeId ino : purgedBy(result)) forgetIfGone(ino);
      orphans_.kick();
      break;
    case Kind::MAKE:
      // Record the open before a later command can remove the file.
      if (const InodeId made = openedBy(result))
        sessions_.noteOpen(SessionId{command.getSession()}, made);
      break;
    case Kind::EXPIRY_SET:
    case Kind::EXPIRY_UNSET:
      expiry_.changed(InodeId{mutation.isExpirySet() ? mutation.getExpirySet().getDir()
                                                     : mutation.getExpiryUnset().getDir()});
      marker_.readRules();
      break;
    case Kind::CONFIG_SET:
    case Kind::CONFIG_UNSET:
      settings_.reload();
      break;
    case Kind::SNAPSHOT_REMOVE:
      removedSnapshots_.kick();
      break;
    case Kind::OSD_REGISTER:
      if (result.code == Errc::kOk) {
        FlatReader reply(
            {reinterpret_cast<const uint8_t*>(result.reply.data()), result.reply.size()});
        osds_.registered(OsdId(static_cast<uint32_t>(reply.root<schema::MdsReply>().getId())));
      }
      break;
    case Kind::MAP_LOST:
      leases_.fencedUnknown(dataFence());
      break;
    case Kind::MAP_FOUND:
      leases_.fencedUnknown(dataFence());
      osds_.start();
      before_ = MapEpoch(UINT64_MAX);  // OSDs that appear later start no new search
      break;
    case Kind::SESSION_OPEN:
      if (result.code == Errc::kOk) {
        FlatReader reply(
            {reinterpret_cast<const uint8_t*>(result.reply.data()), result.reply.size()});
        const SessionId session{reply.root<schema::MdsReply>().getId()};
        if (const KeyId key{command.getKey()}) keyOf_[session] = key;
        sessions_.addNew(session, env_.reactor.now(), mutation.getSessionOpen().getLeases(),
                         mutation.getSessionOpen().getSnapshots());
        if (mutation.getSessionOpen().getProtection()) sessions_.knowsProtection(session);
      }
      break;
    case Kind::SESSION_END: {
      const SessionId session{mutation.getSessionEnd().getSession()};
      if (mutation.getSessionEnd().getExpired()) leases_.fenced(session, dataFence());
      sessions_.remove(session);
      keyOf_.erase(session);
      unreached_.forget(session);
      leases_.drop(session);
      locks_.drop(session);
      waiters_.wake();
      orphans_.kick();
      // A session that closes itself still needs its connection for the reply.
      if (mutation.getSessionEnd().getExpired())
        for (auto& connection : peers_)
          if (connection.session == session) connection.peer->disconnect();
      break;
    }
    default:
      break;
  }
}

void Server::useSettings(const Config& config) {
  options_.keptLeases = static_cast<uint64_t>(config.integer("mds.kept_leases"));
  osds_.setOutAfter(config.duration("mds.osd_out_after"));
  backupWatch_.useSettings(config);
  sessions_.patience.grace = config.duration("mds.outage_grace");
  const bool oneTimeout = config.source("mds.outage_timeout") == "default" &&
                          config.source("mds.session_timeout") != "default";
  sessions_.patience.outage =
      config.duration(oneTimeout ? "mds.session_timeout" : "mds.outage_timeout");
}

void Server::afterGroup() {
  if (!serving_) return;
  checkpointer_->noteAppended();
  const ClusterMap& map = state_.map();
  if (map.epoch == pushed_) return;
  pushed_ = map.epoch;
  placed_.clear();
  for (const auto& [id, pool] : map.pools)
    if (whyNotPlaced(map, &pool).empty()) placed_.insert(id);
  for (auto& connection : peers_) {
    RpcPeer* peer = connection.peer;
    const auto role = peer->identity().role;
    if (role != schema::Hello::Role::CLIENT && role != schema::Hello::Role::OSD) continue;
    OutMessage push;
    push.body<schema::MdsPush>().setMapChanged(map.epoch.value);
    peer->push(std::move(push));
  }
}

Task<void> Server::watchSpace() {
  constexpr Duration kInterval = 1s;
  do co_await space_.look();
  while (!co_await stopped_.waitFor(kInterval));
}

Task<void> Server::eachSecond() {
  while (!co_await stopped_.waitFor(1s)) {
    co_await osds_.recordProgress();
    co_await settings_.removeLapsed();
    co_await keyExpiry_.expireDue();
    co_await disks_.check();
    mirrorWatch_.look();
    for (const MemberStatus& member : log_->group().followers)
      if (!member.down)
        clocks_.measured(ClockWatch::Side::kServers, member.host, member.clockOffset);
    clocks_.look();
    history_.look();
    co_await history_.flush();
  }
}

Task<void> Server::checkpoints() {
  auto ended = co_await checkpointer_->run();
  if (!ended && !stopped_.isSet()) proposer_.onFatal(ended.error());
}

void Server::setGauge(const char* name, const char* help, std::function<double()> sample,
                      std::string labels) {
  gauges_.insert(name);
  env_.metrics.gauge(name, help, std::move(sample), std::move(labels));
}

void Server::addGauges() {
  auto add = [this](const char* name, const char* help, double (*sample)(const Server&)) {
    setGauge(name, help, [this, sample] { return sample(*this); });
  };
  using S = const Server&;
  add("mds_sessions", "Clients that have this filesystem mounted",
      [](S s) { return static_cast<double>(s.sessions_.size()); });
  add("mds_open_files", "Inodes that clients have open",
      [](S s) { return static_cast<double>(s.sessions_.opens().size()); });
  add("mds_leases", "Leases that clients hold",
      [](S s) { return static_cast<double>(s.leases_.table().size()); });
  // A summary would be more usual. But this metric was released as a gauge.
  for (const auto& [text, q] : {std::pair{"0.5", 0.5}, {"0.95", 0.95}, {"0.99", 0.99}}) {
    setGauge(
        "mds_recall_seconds", "Time from a lease recall to its answer, since the daemon started",
        [this, q] { return leases_.answers().quantileSeconds(q); }, metricLabel("quantile", text));
  }
  env_.metrics.beforeRender([this] { publishHealth(); });
  add("mds_locks", "File locks that are held, counted as ranges",
      [](S s) { return static_cast<double>(s.locks_.table().size()); });
  add("mds_lock_waits", "Requests that wait for a file lock",
      [](S s) { return static_cast<double>(s.locks_.table().waiting()); });
  add("mds_claims", "Claims of requests on inodes, one for each request and inode",
      [](S s) { return static_cast<double>(s.leases_.claims().size()); });
  add("mds_osds_up", "OSDs that are up",
      [](S s) { return static_cast<double>(s.osds_.upCount()); });
  add("mds_map_epoch", "Epoch of the cluster map",
      [](S s) { return static_cast<double>(s.state_.map().epoch.value); });
  add("mds_inodes", "Inodes", [](S s) { return static_cast<double>(s.state_.counts().inodes); });
  add("mds_chunks", "Chunks of files",
      [](S s) { return static_cast<double>(s.state_.counts().chunks); });
  add("mds_garbage_chunks", "Deleted chunks whose space has not been freed yet",
      [](S s) { return static_cast<double>(s.state_.counts().garbage); });
  add("mds_quotas_exceeded", "Quotas that are above a soft limit or have reached a hard limit",
      [](S s) { return static_cast<double>(s.quotas_.exceeded() + s.quotas_.exceededOwners()); });
  add("mds_keys_expiring", "Client keys in use that expire soon or have just expired",
      [](S s) { return static_cast<double>(s.keyExpiry_.endangered().size()); });
  add("mds_skewed_servers", "Servers whose clock differs from the leader's by over a second",
      [](S s) { return static_cast<double>(s.clocks_.skewed(ClockWatch::Side::kServers)); });
  add("mds_skewed_clients",
      "Client machines whose clock differs from the leader's by over a second",
      [](S s) { return static_cast<double>(s.clocks_.skewed(ClockWatch::Side::kClients)); });
  add("mds_trash_entries", "Removed names that the trash keeps",
      [](S s) { return static_cast<double>(s.trash_.total(&TrashBin::entries)); });
  add("mds_trash_bytes", "Size of the files that the trash keeps",
      [](S s) { return static_cast<double>(s.trash_.total(&TrashBin::bytes)); });
  add("mds_audit_records", "Records of the audit trail since the cluster was created",
      [](S s) { return static_cast<double>(s.state_.trail().last()); });
  add("mds_audit_problems", "Problems that keep the audit trail from being archived or forwarded",
      [](S s) { return static_cast<double>(s.auditor_->problems().size()); });
  add("mds_log_fullness", "Fraction of the command log in use, 0 to 1",
      [](S s) { return s.log_->fullness(); });
  add("mds_log_commands", "Commands applied since the cluster was created",
      [](S s) { return static_cast<double>(s.state_.applied().value); });
}

// Runs once for each scrape. Its cost grows with the map and the sessions, not with the files.
void Server::publishHealth() {
  const auto set = [this](const char* name, const char* help, uint64_t value,
                          std::string labels = {}) {
    setGauge(name, help, [value] { return static_cast<double>(value); }, labels);
  };
  const ClusterMap map = osds_.currentMap();
  const Health now = health(map);
  set("mds_health", "Health of the cluster: 0 ok, 1 degraded, 2 unavailable",
      now.text == "ok"         ? 0
      : now.text == "degraded" ? 1
                               : 2);
  set("mds_problems", "Problems that cairn status lists", now.problems.size());
  set("mds_osds", "OSDs in the cluster map, up or down", map.osds.size());
  set("mds_metadata_damaged", "1 if a dump has found damaged metadata", !backups_.damage().empty());
  set("mds_tiering_stopped", "1 if rules wait for a cairn-tierd", !tiering_->whyStopped().empty());
  set("mds_dump_due", "1 while a periodic dump is due and has not succeeded", backups_.due());
  set("mds_backup_copied_timestamp_seconds",
      "When cairn mds backup --follow was last up to date; 0: never in this run",
      static_cast<uint64_t>(Duration(backupWatch_.copiedNs()) / 1s));
  for (const char* name :
       {"mds_pool_groups", "mds_pool_used_bytes", "mds_pool_free_bytes", "mds_pool_size_bytes",
        "mds_osd_up", "mds_osd_in_maintenance", "mds_free_bytes", "mds_scrub_age_seconds"})
    env_.metrics.removeGauge(name);
  if (const auto room = space_.room())
    set("mds_free_bytes", "Free space on the file system of mds.data, less mds.reserve", *room);
  if (const WallNs oldest = osds_.scrub().oldestNs; oldest != 0)
    set("mds_scrub_age_seconds", "Longest time since the last scrub of a placement group",
        static_cast<uint64_t>(std::max(Duration(env_.reactor.wallNow() - oldest), Duration()) /
                              1s));
  for (const auto& [id, osd] : map.osds) {
    const std::string labels =
        metricLabel("osd", std::to_string(id.value)) + "," + metricLabel("host", osd.host);
    set("mds_osd_up", "1 if the OSD is up in the cluster map", osd.up, labels);
    set("mds_osd_in_maintenance", "1 if the OSD is in maintenance", osd.inMaintenance(), labels);
  }
  disks_.publishGauges();
  const auto used = poolBytes(map, state_.poolChunks(), osds_.activities());
  for (const auto& [id, pool] : map.pools) {
    const std::string label = metricLabel("pool", pool.name);
    const PgCounts n = countPgs(map, pool);
    for (const auto& [state, groups] : {std::pair{"clean", n.clean},
                                        {"recovering", n.recovering},
                                        {"degraded", n.degraded},
                                        {"unavailable", n.unavailable}})
      set("mds_pool_groups", "Placement groups of the pool, by state", groups,
          label + "," + metricLabel("state", state));
    set("mds_pool_used_bytes", "Estimated data in the pool, without redundancy", used.at(id),
        label);
    const Capacity room = capacity(map, pool);
    set("mds_pool_free_bytes", "Estimated data that the pool can still take", room.bytesFree,
        label);
    set("mds_pool_size_bytes", "Estimated data that fits into the pool's OSDs", room.bytesTotal,
        label);
  }
}

OutMessage answerOf(const std::string& reply) {
  OutMessage out;
  if (reply.empty()) {
    out.body<schema::MdsReply>().setNone();
    return out;
  }
  FlatReader reader({reinterpret_cast<const uint8_t*>(reply.data()), reply.size()});
  out.header().getBody().setAs<schema::MdsReply>(reader.root<schema::MdsReply>());
  return out;
}

}  // namespace cairn::mds
