// The reply to a status request: the cluster's health, its daemons and its clients.
#include "common/cluster/capacity.h"
#include "common/wire/cluster_key.h"
#include "mds/audit/auditor.h"
#include "mds/server/map_size.h"
#include "mds/server/pool_bytes.h"
#include "mds/server/server.h"
#include "mds/server/status.h"
#include "mds/tiering/service.h"

namespace cairn::mds {

namespace {
constexpr size_t kMaxClientsBytes = 128u << 10;
constexpr size_t kFailingSchedulesShown = 5;
// Further schedules share one alert, so that they cannot crowd out the alerts of OSDs.
constexpr size_t kSchedulesWithOwnAlert = 50;
constexpr Duration kLogStalledAfter = 30s, kScheduleStalledAfter = 1min;

// The problem of a member begins with its name, such as "mds.2".
std::string memberNamedIn(const std::string& problem) {
  return problem.starts_with("mds.") ? problem.substr(0, problem.find_first_of(" :")) : "";
}

void writeFollower(const MemberStatus& member, schema::StatusReply::Mds::Builder out) {
  out.setId(member.id);
  out.setAddr(member.addr);
  out.setRole(member.down ? "down" : "follower");
  out.setPid(member.pid);
  out.setHost(member.host);
  out.setOutOfSync(!member.inSync);
  out.initActivity().setVersion(member.version);
  out.getActivity().setDiskKey(member.diskKey);
}
}  // namespace

// Counts client requests only. Heartbeats and status queries do not indicate load.
Activity Server::activity() const {
  Activity a = Activity::mine(env_);
  for (const auto& [name, op] : metrics_) {
    if (name == "heartbeat" || name == "keepalive" || name == "status" || name == "map") continue;
    if (name == "tier" || name == "audit" || name == "history" || name == "alerts") continue;
    a.ops += op->latency.count();
    a.opsUs += static_cast<uint64_t>(op->latency.sumSeconds() * 1e6);
  }
  return a;
}

Health Server::health(const ClusterMap& map) {
  Health health = judge(
      map, [this](OsdId id) { return osds_.downFor(id); }, state_.counts().garbage,
      unfit_.since(env_.reactor.now() - options_.osdLease));
  if (search_.lasts()) {
    health.problems.insert(health.problems.begin(), search_.problem());
    health.alerts.push_back({"map-search", "", search_.problem()});
    health.text = "unavailable";
  }
  if (const Duration waited = proposer_.longestWait(); waited > kLogStalledAfter) {
    const std::string problem = "a change has waited " + std::to_string(waited / 1s) +
                                " s for the metadata log; check the metadata server's disk";
    health.problems.insert(health.problems.begin(), problem);
    health.alerts.push_back({"metadata-stalled", "", problem});
    health.text = "unavailable";
  }
  if (!backups_.damage().empty()) {
    health.problems.insert(health.problems.begin(), backups_.damage());
    health.alerts.push_back({"metadata-damaged", "", backups_.damage()});
    if (health.text == "ok") health.text = "degraded";
  }
  for (const GroupStatus group = log_->group(); const std::string& problem : group.problems) {
    health.add({"mds-group", memberNamedIn(problem), problem});
    if (health.text == "ok") health.text = "degraded";
  }
  health.add({"metadata-backup", "dump", backups_.problem()});
  if (changes_.stalled())
    health.add({"metadata-backup", "changes",
                "the metadata is not backed up: a write to " + options_.backup.directory +
                    " hangs; check its disk"});
  health.add({"metadata-backup", "changes", changes_.problem()});
  health.add({"metadata-space", "", space_.problem()});
  for (const HistoryEvent& alert : auditor_->alerts()) health.add(alert);
  health.add({"expiry", "", expiry_.problem()});
  health.add({"sealing", "", sealer_.problem()});
  size_t failing = 0;
  for (const auto& [dir, run] : scheduleRuns_) {
    if (run.problem.empty()) continue;
    if (++failing <= kFailingSchedulesShown) health.problems.push_back(run.problem);
    if (failing <= kSchedulesWithOwnAlert)
      health.alerts.push_back(
          {"snapshot-schedule", "inode." + std::to_string(dir.value), run.problem});
  }
  if (failing > kSchedulesWithOwnAlert)
    health.alerts.push_back(
        {"snapshot-schedule", "",
         std::to_string(failing) + " snapshot schedules fail; the log names each"});
  if (failing > kFailingSchedulesShown)
    health.problems.push_back("and " + std::to_string(failing - kFailingSchedulesShown) +
                              " more failing snapshot schedules; the log names each");
  health.add({"rebuild-held", "", osds_.whyNotOut()});
  for (const HistoryEvent& problem : unreached_.problems(map, state_.sessions())) {
    health.add(problem);
    if (health.text == "ok") health.text = "degraded";
  }
  const ScrubProgress scrub = osds_.scrub();
  if (scrub.unrepairable != 0) {
    health.add({"data-damaged", "",
                std::to_string(scrub.unrepairable) +
                    (scrub.unrepairable == 1 ? " chunk has" : " chunks have") +
                    " blocks that are damaged in every copy: reading them gives EIO"});
    if (health.text == "ok") health.text = "degraded";
  }
  return health;
}

Health Server::healthWithWarnings() {
  const ClusterMap map = osds_.currentMap();
  Health all = health(map);
  for (const auto& warnings : {judgeDisks(map, osds_.damagedDisks(), env_.reactor.wallNow()),
                               disks_.alerts(), judgePoolSpace(map), keyExpiry_.alerts()})
    all.alerts.insert(all.alerts.end(), warnings.begin(), warnings.end());
  const auto room = rebuildRoom_.lastingWarning(
      map, poolBytes(map, state_.poolChunks(), osds_.activities()), env_.reactor.now());
  if (!room) all.undecided.emplace_back("rebuild-room", "");
  if (room && !room->empty()) all.alerts.push_back({"rebuild-room", "", *room});
  for (const HistoryEvent& alert : quotas_.alerts()) all.alerts.push_back(alert);
  if (tiering_->awaitsDaemons()) all.undecided.emplace_back("tiering-stopped", "");
  if (const std::string stopped = tiering_->whyStopped(); !stopped.empty())
    all.alerts.push_back({"tiering-stopped", "", stopped});
  if (backups_.awaitsFirstDump()) all.undecided.emplace_back("metadata-damaged", "");
  if (osds_.mayHoldRebuild()) all.undecided.emplace_back("rebuild-held", "");
  judgeSafeguards(all);
  clocks_.judge(all);
  return all;
}

void Server::judgeSafeguards(Health& out) {
  backupWatch_.judge(out);
  mirrorWatch_.judge(out);
  scrubWatch_.judge(out);
  bucketWatch_.judge(out);
  out.alerts.append_range(snapshotUses_.alerts());
  if (scheduleAttempt_ && env_.reactor.now() - scheduleAttempt_->second > kScheduleStalledAfter)
    out.alerts.push_back(
        {"snapshot-schedule", "stalled",
         "all snapshot schedules have waited for over a minute for that of inode " +
             std::to_string(scheduleAttempt_->first.value) +
             "; if this lasts, look for unavailable pools, and for mounts "
             "that cannot write back: cairn client ls"});
}

Result<OutMessage> Server::plan(schema::Plan::Reader changes) {
  auto map = state_.plan(changes);
  TRY(map);
  TRY(checkMapSize(*map));
  map->keys = {};  // they contain secrets for the OSDs
  OutMessage out;
  map->write(out.body<schema::MdsReply>().initPlan());
  return out;
}

// Those peers report no version.
bool Server::hasFirstReleasePeers() {
  for (const auto& [id, activity] : osds_.activities())
    if (activity.version.empty()) return true;
  return std::ranges::any_of(state_.sessions(), [this](const SessionInfo& session) {
    const Sessions::State* state = sessions_.find(session.id);
    return state != nullptr && state->activity && state->activity->version.empty();
  });
}

Result<OutMessage> Server::status() {
  const ClusterMap map = osds_.currentMap();
  const Counts counts = state_.counts();
  const Health health = this->health(map);
  const auto active = osds_.activities();
  const auto chunks = state_.poolChunks();
  const auto bytes = poolBytes(map, chunks, active);
  const auto disks = osds_.damagedDisks();
  const ScrubProgress scrub = osds_.scrub();
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initStatus();
  map.write(reply.initMap());
  reply.setHealth(health.text);
  auto problems = reply.initProblems(static_cast<uint32_t>(health.problems.size()));
  for (uint32_t i = 0; i < problems.size(); ++i) problems.set(i, health.problems[i].c_str());
  std::vector<std::string> told;
  for (const auto& alert : judgeDisks(map, disks, env_.reactor.wallNow()))
    told.push_back(alert.text);
  for (const std::string& notice : disks_.notices()) told.push_back(notice);
  for (const std::string& notice : judgeMaintenance(map, env_.reactor.wallNow()))
    told.push_back(notice);
  if (const std::string notice = osds_.detours(); !notice.empty()) told.push_back(notice);
  if (const std::string notice = osds_.slowedRecovery(); !notice.empty()) told.push_back(notice);
  if (const auto notice = rebuildRoom_.warning(map, bytes); notice && !notice->empty())
    told.push_back(*notice);
  for (const std::string& notice : judgeDomains(map)) told.push_back(notice);
  for (const std::string& notice : judgeGroupCounts(map)) told.push_back(notice);
  for (const std::string& notice : tiering_->notices()) told.push_back(notice);
  for (const std::string& notice : auditor_->notices()) told.push_back(notice);
  for (const HistoryEvent& alert : keyExpiry_.alerts()) told.push_back(alert.text);
  for (const HistoryEvent& alert : quotas_.alerts()) told.push_back(alert.text);
  Health watched;
  judgeSafeguards(watched);
  clocks_.judge(watched);
  for (const HistoryEvent& alert : watched.alerts) told.push_back(alert.text);
  const auto followers = log_->group().followers;
  if (!followers.empty() && hasFirstReleasePeers())
    told.emplace_back(
        "mounts or OSDs of the first release find a new leader only if they were given its "
        "address; restart them with this release");
  auto notices = reply.initNotices(static_cast<uint32_t>(told.size()));
  for (uint32_t i = 0; i < notices.size(); ++i) notices.set(i, told[i].c_str());
  tiering_->listDaemons(reply);
  auto members = reply.initMds(static_cast<uint32_t>(1 + followers.size()));
  for (uint32_t n = 1; n < members.size(); ++n) writeFollower(followers[n - 1], members[n]);
  auto self = members[0];
  self.setId(options_.id);
  self.setAddr(options_.advertise);
  self.setRole("leader");
  self.setPid(options_.pid);
  activity().write(self.initActivity());
  reply.setHost(options_.host);

  auto pools = reply.initPools(static_cast<uint32_t>(map.pools.size()));
  uint32_t i = 0;
  for (const auto& [id, pool] : map.pools) {
    pools[i].setId(id.value);
    if (auto it = chunks.find(id); it != chunks.end()) pools[i].setChunks(it->second);
    pools[i].setBytes(bytes.at(id));
    ++i;
  }
  auto sessions = state_.sessions();
  // The reply must fit one message, so a very long client list is truncated.
  size_t clientBytes = 0, shown = 0;
  while (shown < sessions.size() && clientBytes < kMaxClientsBytes) {
    const SessionInfo& s = sessions[shown++];
    clientBytes += 128 + s.addr.size() + s.mount.size() + s.host.size();
  }
  sessions.resize(shown);
  auto clients = reply.initClients(static_cast<uint32_t>(sessions.size()));
  i = 0;
  for (const SessionInfo& s : sessions) {
    auto c = clients[i++];
    c.setId(s.id.value);
    // A client may have moved, and `cairn key set` needs its present address.
    c.setAddr(s.key && peerOf_.contains(s.id) ? peerOf_.at(s.id)->address() : s.addr);
    c.setMount(s.mount);
    c.setHost(s.host);
    c.setPid(s.pid);
    c.setKey(s.key.value);
    c.setLeases(static_cast<uint32_t>(leases_.table().heldBy(s.id)));
    c.setOpenFiles(static_cast<uint32_t>(sessions_.opens().opensOf(s.id)));
    c.setLocks(static_cast<uint32_t>(locks_.table().heldBy(s.id)));
    const Sessions::State* state = sessions_.find(s.id);
    if (state == nullptr) continue;
    c.setSilentMs(static_cast<uint32_t>((env_.reactor.now() - state->heard) / 1ms));
    if (state->activity) state->activity->write(c.initActivity());
  }
  std::vector<OsdId> down;
  for (const auto& [id, osd] : map.osds)
    if (!osd.up) down.push_back(id);
  auto downs = reply.initDown(static_cast<uint32_t>(down.size()));
  for (i = 0; i < down.size(); ++i) {
    downs[i].setOsd(down[i].value);
    downs[i].setForMs(static_cast<uint64_t>(osds_.downFor(down[i]) / 1ms));
  }
  auto damaged = reply.initDisks(static_cast<uint32_t>(disks.size()));
  i = 0;
  for (const auto& [id, disk] : disks) {
    damaged[i].setOsd(id.value);
    damaged[i].setBadBlocks(disk.badBlocks);
    damaged[i++].setLastBadNs(disk.lastNs);
  }
  auto osds = reply.initOsds(static_cast<uint32_t>(active.size()));
  i = 0;
  for (const auto& [id, said] : active) {
    osds[i].setOsd(id.value);
    said.write(osds[i++].initActivity());
  }
  const RecoveryProgress recovery = osds_.recovery();
  reply.initRecovery().setChunksLeft(recovery.chunksLeft);
  reply.getRecovery().setBytesLeft(recovery.bytesLeft);
  reply.getRecovery().setBytesPerSec(recovery.bytesPerSec);
  reply.initScrub().setGroupsLeft(scrub.groupsLeft);
  reply.getScrub().setErrorsFound(scrub.errorsFound);
  reply.getScrub().setErrorsRepaired(scrub.errorsRepaired);
  reply.getScrub().setUnrepairable(scrub.unrepairable);
  reply.getScrub().setOldestNs(scrub.oldestNs);
  reply.setInodes(counts.inodes);
  reply.setGarbageChunks(counts.garbage);
  if (env_.keys != nullptr) {
    auto connections = reply.initConnections();
    connections.setOpen(env_.keys->connections.open);
    connections.setProven(env_.keys->connections.proven);
    connections.setEncrypted(env_.keys->connections.encrypted);
    connections.setKeyFile(env_.keys->file());
    connections.setKeyRequired(env_.keys->required());
  }
  return out;
}

}  // namespace cairn::mds
