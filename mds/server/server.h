// The server around the state machine: takes requests, turns changes into commands, answers
// queries, keeps volatile state (open files, heartbeats), and runs background work. See README.md
// for its concepts. One reactor thread.
//
// A change is durable when it is acknowledged. If a change carries a session and a sequence number,
// the state machine applies it exactly once, however often it is sent. A read sees every change
// that was acknowledged before the read began.
#pragma once

#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "common/base/env.h"
#include "common/metrics/metrics.h"
#include "common/wire/rpc.h"
#include "mds/audit/options.h"
#include "mds/audit/origin.h"
#include "mds/backup/backups.h"
#include "mds/cluster/rebuild_room.h"
#include "mds/disks/service.h"
#include "mds/expiry/open_files.h"
#include "mds/expiry/service.h"
#include "mds/history/service.h"
#include "mds/log/command_log.h"
#include "mds/quota/service.h"
#include "mds/readonly/guard.h"
#include "mds/safeguards/backup_watch.h"
#include "mds/safeguards/bucket_watch.h"
#include "mds/safeguards/mirror_watch.h"
#include "mds/safeguards/scrub_watch.h"
#include "mds/server/checkpointer.h"
#include "mds/server/clock_watch.h"
#include "mds/server/garbage_collector.h"
#include "mds/server/group_reports.h"
#include "mds/server/key_expiry.h"
#include "mds/server/leaks.h"
#include "mds/server/leases.h"
#include "mds/server/load_watch.h"
#include "mds/server/locks.h"
#include "mds/server/map_search.h"
#include "mds/server/orphan_keeper.h"
#include "mds/server/osd_monitor.h"
#include "mds/server/proposer.h"
#include "mds/server/queries.h"
#include "mds/server/removed_snapshots.h"
#include "mds/server/sessions.h"
#include "mds/server/snapshot_uses.h"
#include "mds/server/space_watch.h"
#include "mds/server/unfit_osds.h"
#include "mds/server/unreached_osds.h"
#include "mds/server/victims.h"
#include "mds/settings/service.h"
#include "mds/totals/service.h"
#include "mds/trash/expiry.h"
#include "mds/worm/sealer.h"

namespace cairn::mds {

class Auditor;
class TierService;

struct ServerOptions {
  Uuid cluster;           // the cluster that the data directory belongs to
  uint16_t replicas = 3;  // copies in the first pool of a new cluster
  Duration osdLease = 1500ms;
  Duration clientLease = 5s;
  uint64_t keptLeases = 2'000'000;  // the setting mds.kept_leases
  uint64_t keptTotals = 1'000'000;  // the setting mds.kept_totals
  Duration osdOutAfter = 10min;
  size_t maxSessions = Sessions::kMaxSessions;
  Duration sessionTimeout = 60s;
  Duration outageGrace = 0s, outageTimeout = 10min;
  Duration recallTimeout = 60s;  // time limit for a live session to answer a recall
  Duration gcInterval = 1s;
  std::string directory;          // holds the metadata; empty: free space is not watched
  uint64_t reserve = 128 * kMiB;  // with fewer bytes free in `directory`, nothing new is created
  BackupOptions backup;           // `backup.reserve` is ignored; see dumps()
  uint32_t id = 1;                // this server's id in the MDS group
  std::string advertise;          // HOST:PORT, for status
  std::string host;               // this machine's name
  uint32_t pid = 0;
  // The time of the previous leader's last command. That leader's clock may be ahead of ours.
  WallNs lastCommandNs = 0;
  AuditOptions audit;
  KeyRole watchRole = KeyRole::ADMIN;
  // Optional; must outlive the server. Its values replace `keptLeases` and `osdOutAfter`.
  LiveConfig* live = nullptr;
  // Called once when the log or the database has failed: the daemon must exit.
  std::function<void(const Error&)> onFatal;

  // Returns a copy of `backup` whose reserve is twice ServerOptions::reserve. So on a disk that is
  // filling up, dumps fail before the MDS has to refuse new metadata.
  [[nodiscard]] BackupOptions dumps() const;
};

class Server final : public RpcHandler {
 public:
  // `env` and `state` must outlive this object.
  Server(Env& env, StateMachine& state, ServerOptions options);
  ~Server() override;  // requires close() if start() was called
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  // For CommandLog::openSingle.
  Result<void> onCommitted(LogIndex first, std::span<const Bytes> commands);
  [[nodiscard]] ChangeWriter& changes() { return changes_; }
  // Call after the log is replayed. Creates a cluster if the database is empty, loads the existing
  // sessions, and starts the background work. `log` must live until close() completes. Errors:
  // kWrongCluster if the database belongs to another cluster.
  Task<Result<void>> start(CommandLog& log);
  // Cancels a running dump (a backup of the database, backups.h). Call endDump() before closing the
  // RpcServer. Closing waits for all requests, and a request may be waiting for the dump, which can
  // take minutes.
  void endDump() { backups_.stop(); }
  // Call after the RpcServer is closed. Ends the background work and makes a last checkpoint.
  Task<void> close();

  Identity identity() override;
  Result<void> screen(const RpcPeer& peer, ScreenMemo& memo) override;
  Task<Result<void>> onHello(const Identity& peer) override;
  Task<Result<OutMessage>> handle(const InMessage& request, RpcPeer& peer) override;
  void onConnected(RpcPeer& peer) override;
  void onClosing(RpcPeer& peer) override;
  void onDisconnected(RpcPeer& peer) override;

  // Checks that a client key is valid, and may use `session` (0: no session). Errors:
  //   - kAccess: the key is revoked or unknown, and `session` is 0.
  //   - kSessionExpired: the key is revoked or unknown, and `session` is not 0.
  //   - kPermission: `session` was opened with another key.
  //   - kUnavailable: the MDS is searching for the newest cluster map (map_search.h), or is about
  //     to expire the key.
  [[nodiscard]] Result<void> checkKey(KeyId key, SessionId session) const;

  [[nodiscard]] const Sessions& sessions() const { return sessions_; }
  [[nodiscard]] const Leases& leases() const { return leases_; }
  [[nodiscard]] const Locks& locks() const { return locks_; }
  [[nodiscard]] Auditor& auditor() const { return *auditor_; }
  void setAdvertise(std::string advertise) { options_.advertise = std::move(advertise); }

 private:
  struct Connection {
    Connection(RpcPeer& p, SessionId s) : peer(&p), session(s) {}
    RpcPeer* peer;
    SessionId session;
    OsdId osd;  // set if the peer is an OSD and has been given an id
    Caller caller;
    // After it reconnects, a client *reclaims*: it lists its open files, leases and locks again,
    // perhaps in several requests. `reclaimSerial` and `locks` carry state from one of these
    // requests to the next.
    uint64_t reclaimSerial = 0;   // from Leases::reclaim(); 0 if no reclaim is in progress
    std::vector<FileLock> locks;  // locks that this reclaim has listed so far
  };
  using Answer = Result<OutMessage>;
  Task<Answer> dispatch(schema::MdsRequest::Reader request, RpcPeer& peer);
  // mutations.cc
  Task<Answer> mutate(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> searched(schema::Mutation::Reader mutation, RpcPeer& peer);
  Task<Answer> groupReport(schema::Mutation::Reader mutation, RpcPeer& peer);
  Task<Result<void>> endSession(SessionId session, bool expired);
  Task<Result<void>> expireReplaced(schema::SessionOpen::Reader open, KeyId key);
  Result<void> checkPlaced(schema::Mutation::Reader mutation);
  Result<void> checkNotRemoved(OsdId osd) const;
  Result<void> checkAddressFree(schema::OsdRegister::Reader osd) const;
  Result<void> checkWriteLease(schema::MdsRequest::Reader request, bool repeated);
  Result<OutMessage> answerWithLeases(const std::string& reply, SessionId session, bool repeated,
                                      LeaseMode wanted);
  void forgetIfGone(InodeId ino);
  Task<Result<bool>> removeExpired(const DueName& due);  // expired_files.cc
  // batches.cc
  Answer delegate(SessionId session, capnp::List<uint64_t>::Reader inodes);
  Task<Answer> batch(schema::MdsRequest::Reader request, RpcPeer& peer);
  [[nodiscard]] bool mayBatch(SessionId session) const;
  [[nodiscard]] bool isDelegable(const Inode& inode);
  Result<std::set<InodeId>> checkBatch(schema::MdsRequest::Reader request);
  Answer answerBatch(schema::MdsRequest::Reader request,
                     const std::vector<Result<std::string>>& replies);
  // key_checks.cc
  [[nodiscard]] std::vector<SessionId> revokedSessions() const;
  Task<Result<void>> awaitRevocation(Caller& caller);
  Task<Result<void>> enforceNetworks(KeyId id, Caller& caller);
  Task<Result<void>> awaitMapAtOsds(Caller& caller);
  Task<Result<void>> awaitTermsAtOsds(KeyId id, Caller& caller);
  // clients.cc
  Answer filesInUse(schema::FilesInUseList::Reader args);
  Task<Answer> evict(SessionId session, Caller& caller);
  Task<Result<size_t>> drain(SessionId session, Caller& caller);
  [[nodiscard]] Result<void> checkNotDrained(schema::MdsRequest::Reader request) const;
  // watches.cc
  [[nodiscard]] bool isWatched(InodeId ino);
  bool movedTreeIntoWatch(schema::Rename::Reader rename);
  Task<Result<void>> announceWatch(Caller& caller);
  Task<std::vector<InodeId>> recallWatched(std::vector<InodeId>& left);
  Task<void> finishWatch(std::vector<InodeId> left);
  // access_times.cc
  Task<Answer> accessed(schema::MdsRequest::Reader request, Credential key);
  void pushAccessed(SessionId session, const std::vector<InodeId>& inodes);
  void addTimes(Answer& answer, InodeId ino);
  // requests.cc: queries. If another session may have pending writes to the inode, a query first
  // calls settle(), which waits until that session has returned or lost its write lease. settle()
  // also fills in `claim`, the query's place in the inode's queue of requests (claims.h). While the
  // claim exists, no later request of another session gets a lease on the inode. The query must
  // keep the claim until its reply is built.
  using MaybeClaim = std::optional<Leases::Claim>;
  Task<Answer> lookup(schema::MdsRequest::Reader request, RpcPeer& peer, InodeId realm);
  Task<Answer> readdir(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> queryInode(schema::MdsRequest::Reader request, InodeId ino, RpcPeer& peer);
  Task<Answer> resolve(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> open(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> lease(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Result<void>> settle(SessionId session, InodeId ino, RpcPeer& peer, MaybeClaim& claim,
                            bool acceptsStale = false);
  Result<void> noteOpens(SessionId session, capnp::List<uint64_t>::Reader inodes);
  Answer release(SessionId session, capnp::List<uint64_t>::Reader inodes);
  Answer leaseReturn(SessionId session, capnp::List<schema::LeaseReturn>::Reader leases);
  Answer reclaim(SessionId session, schema::Reclaim::Reader reclaim, RpcPeer& peer);
  Task<void> resend(SessionId session, std::vector<Recall> recalls);
  Task<Answer> removeLeaked(capnp::List<schema::StoredChunk>::Reader suspects, RpcPeer& peer);
  Answer blockers(InodeId ino);  // blockers.cc
  Task<Answer> heartbeat(schema::Heartbeat::Reader beat);
  Task<Result<void>> beginSearch();
  Task<Result<void>> beginTimeline();
  Task<Result<void>> redoJournal();  // must succeed before a search for the map ends
  Task<Answer> dump(schema::DumpPart::Reader part, Caller& caller);
  // snapshots.cc
  Task<Answer> snapshotCreate(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> changeSnapshots(schema::MdsRequest::Reader request, RpcPeer& peer);
  // A snapshot to take.
  struct Wanted {
    InodeId dir;
    std::string name;  // empty: named after the current time
    bool scheduled = false;
    Origin origin = {};
    // If not empty, the snapshot holds only the file with this name in `dir`.
    std::string file = {};
    bool evenIfFull = false;  // see SnapshotCreate in mds.capnp
  };
  Result<InodeId> checkSnapshot(const Wanted& wanted, bool repeated);
  // Pass `request` if a client asked for the snapshot, so that a retry is recognized.
  Task<Result<uint64_t>> takeSnapshot(Wanted wanted, Caller& caller,
                                      schema::MdsRequest::Reader request = {});
  Answer schedules();
  Task<void> keepSchedules();
  Task<void> fillParents();
  Task<Result<void>> keepSchedule(InodeId dir);
  InodeId halfChangedAbove(InodeId dir);
  Task<Result<void>> pruneSnapshots(InodeId dir);
  Result<RemovalGate::Guard> claimUnused(InodeId dir, std::string_view name);
  std::vector<Snapshot> snapshotsOfSource(InodeId dir);  // if `dir` is zero, returns all snapshots
  // If `pageFrom` is not 0, the reply is one page that starts at this snapshot number
  // (MdsRequest.snapshotsFrom). `all` must then be sorted by number.
  Answer snapshots(std::vector<Snapshot> all, uint64_t pageFrom = 0);
  Answer snapshotChunks(schema::SnapshotPlace::Reader after);
  Task<Answer> snapshotChanges(schema::SnapshotChanges::Reader args, RpcPeer& peer);
  Result<void> checkMayWrite(SessionId session, InodeId ino);
  // Returns when all writes under `freeze` are committed, and no more can follow. `outcome` is for
  // the error message, as in "no snapshot was taken". Errors: kBusy.
  Task<Result<void>> stopWriters(Leases::Freeze& freeze, std::string outcome);
  // read_only.cc
  Task<Answer> changeReadOnly(schema::MdsRequest::Reader request, RpcPeer& peer);
  void noteReadOnlyRule(SessionId session, schema::ReadOnlyRule rule, RpcPeer& peer);
  Result<void> checkWriteOpen(SessionId session, InodeId ino);
  Task<Answer> reach(schema::Reach::Reader sender);  // reach.cc
  // key_checks.cc. These six functions require that the key has just passed checkKey().
  [[nodiscard]] InodeId realmOf(const Credential& key) const;  // 0 if the key has no realm
  Result<void> checkConfined(const Credential& key, schema::MdsRequest::Reader request);
  // False if `key` is a user key, and the inode does not grant that user `rights`, such as R_OK.
  bool permits(const Credential& key, const Inode& inode, uint32_t rights);
  bool mayReclaim(const Credential& key, InodeId ino, uint32_t rights);
  bool mayReclaimWriteLease(const Credential& key, InodeId ino);
  Queries::Shown shownIn(InodeId dir, const Credential& key);
  // Call after a query has waited, because the user may have lost a permission meanwhile.
  Result<void> recheckUser(schema::MdsRequest::Reader request, RpcPeer& peer);
  // Null unless the map lists `key` as a user key.
  [[nodiscard]] const ClientKey* userKeyOf(const Credential& key) const;
  // Adds the key's directory, permits and passes to the reply.
  Result<void> completeForConfined(const Credential& key, schema::MdsRequest::Reader request,
                                   schema::MdsReply::Builder reply);
  Answer statfs(InodeId of);
  void writeMap(MapEpoch known, Duration lease, schema::MapReply::Builder reply,
                bool forOsd = false);
  // Sets three fields: the nearly full pools, whether space is being freed, and the current time.
  void writeSpace(schema::MapReply::Builder reply);
  // status_reply.cc
  Health health(const ClusterMap& map);  // for status() and the metrics
  // Like health(), but adds the warnings about disks and pool space.
  Health healthWithWarnings();
  void judgeSafeguards(Health& out);
  Answer status();
  Answer plan(schema::Plan::Reader changes);
  bool hasFirstReleasePeers();
  [[nodiscard]] Activity activity() const;
  // lock_requests.cc
  Task<Answer> lock(schema::MdsRequest::Reader request, RpcPeer& peer);
  Task<Answer> lockTest(schema::MdsRequest::Reader request, RpcPeer& peer);
  Result<void> reclaimLocks(RpcPeer& peer, SessionId session, schema::Reclaim::Reader reclaim);
  void pushGrant(const LockGrant& grant);
  void pushProbe(const LockProbe& probe);
  // server.cc
  void pushRecall(const Recall& recall);
  void forgetSession(RpcPeer& peer);
  Caller& callerOf(RpcPeer& peer) { return peerAt_.at(&peer)->caller; }
  void passSilent(TimePoint now);
  // Errors: kBusy if a client with a write lease below `dir` is silent, but may come back.
  Result<void> checkWritersInContact(InodeId dir);
  std::vector<SessionId> toExpire();
  void applied(schema::Command::Reader command, const Applied& result);
  void afterGroup();
  void useSettings(const Config& config);
  Task<void> tick();
  // Returns a new value for Attr.dataFence (data_fences.h). This is the epoch of the newest fence,
  // or a random number while the MDS searches for the newest cluster map.
  MapEpoch dataFence();
  Task<void> watchSpace();
  Task<void> eachSecond();
  Task<void> checkpoints();
  OpMetrics& metricsOf(schema::MdsRequest::Reader request);
  void setGauge(const char* name, const char* help, std::function<double()> sample,
                std::string labels = {});
  void addGauges();
  void publishHealth();

  Env& env_;
  StateMachine& state_;
  ServerOptions options_;
  Proposer proposer_;
  Sessions sessions_;
  Leases leases_;
  Locks locks_;
  Queries queries_;
  NameLocks names_;
  RemovalGate removals_;
  OsdMonitor osds_;
  UnfitOsds unfit_{[this](OsdId id) { return state_.groupsOf(id); }};
  RebuildRoom rebuildRoom_;
  UnreachedOsds unreached_;
  GroupReports reports_;
  GarbageCollector garbage_;
  OrphanKeeper orphans_;
  Leaks leaks_;
  SpaceWatch space_;
  ChangeWriter changes_;
  Backups backups_;
  BackupWatch backupWatch_{env_, proposer_};
  MirrorWatch mirrorWatch_{env_, state_, locks_.table()};
  ScrubWatch scrubWatch_{env_, state_};
  BucketWatch bucketWatch_{state_};
  SnapshotUses snapshotUses_{env_.reactor, state_, locks_.table()};
  ClockWatch clocks_{env_.reactor, options_.host};
  MapSearch search_;
  QuotaService quotas_{env_, state_, proposer_, leases_};
  TotalsService totals_{env_, state_, options_.keptTotals};
  SettingsService settings_{env_, state_, proposer_, options_.live,
                            [this](const Config& config) { useSettings(config); }};
  KeyExpiry keyExpiry_{env_, state_, proposer_};
  LoadWatch load_{env_, state_, sessions_, options_.clientLease};
  DiskService disks_{env_, state_, proposer_};
  HistoryService history_{env_, state_, proposer_, [this] { return healthWithWarnings(); }};
  TrashExpiry trash_{env_, state_, proposer_, osds_};
  ReadOnlyGuard readOnly_{state_};
  OpenFileMarker marker_{env_, state_, proposer_, sessions_};
  ExpiryService expiry_{env_, state_, proposer_,
                        [this](const DueName& due) { return removeExpired(due); }};
  RestoreJournal journal_{env_, state_, options_.backup.directory};
  RemovedSnapshots removedSnapshots_{env_, state_, proposer_, leases_, journal_};
  std::unique_ptr<Auditor> auditor_;
  // The map epoch that the metadata had when this server started. If an OSD's first heartbeat
  // reports a higher epoch, this server's metadata is an old copy (map_search.h).
  MapEpoch before_;
  std::set<OsdId> met_;
  CommandLog* log_ = nullptr;
  std::unique_ptr<Checkpointer> checkpointer_;
  std::unique_ptr<TierService> tiering_;
  // In order of arrival, so that broadcasts have the same order in every simulated run.
  std::list<Connection> peers_;
  std::unordered_map<RpcPeer*, std::list<Connection>::iterator> peerAt_;
  std::unordered_map<SessionId, RpcPeer*> peerOf_;            // each session's newest connection
  std::unordered_map<std::string_view, OpMetrics*> metrics_;  // by operationName()
  MapEpoch pushed_;                                           // the last epoch announced to peers
  std::set<PoolId> placed_;           // pools in which every group has at least one in-sync member
  std::map<SessionId, KeyId> keyOf_;  // the live sessions that a client key has opened
  // The requests that wait for a change of keys, an eviction or OsdMonitor::rollCall(). They are
  // woken when a session ends, a heartbeat arrives or a lease is returned. tick() wakes them too,
  // so that they can check their deadlines.
  Waiters waiters_{env_.reactor};
  std::multiset<SessionId> drained_;  // the sessions for which drain() is running
  bool serving_ = false;
  std::set<std::string_view> gauges_;  // the names that the destructor removes from the registry
  Event stopped_;
  Caller scheduler_;  // scheduled snapshots and file expiry wait as this Caller
  Sealer sealer_{env_, state_, proposer_, leases_, options_.clientLease / 2};
  // The latest attempts of a snapshot schedule since this server started.
  struct ScheduleRun {
    WallNs takenNs = 0;   // the clock at the last success
    TimePoint notBefore;  // earliest retry after a failure
    std::string problem;  // for `cairn status`; empty unless the last attempt failed
    std::optional<TimePoint> waitsSince;  // for a receive or a rollback
  };
  std::map<InodeId, ScheduleRun> scheduleRuns_;
  // The directory whose scheduled snapshot is being taken, and since when.
  std::optional<std::pair<InodeId, TimePoint>> scheduleAttempt_;
  size_t openingSessions_ = 0;  // admitted, and waiting for the log
  TaskScope scope_;
  TaskScope writingChanges_{env_.reactor};  // ends after scope_, whose tasks propose commands
};

// Wraps `reply`, a serialized MdsReply from the state machine, in a message that can be sent.
OutMessage answerOf(const std::string& reply);

}  // namespace cairn::mds
