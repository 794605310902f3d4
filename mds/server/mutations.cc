// Mutations: from a request to a command in the log, and back to a reply.
#include <sys/stat.h>

#include <algorithm>
#include <optional>

#include "common/logging/log.h"
#include "mds/audit/auditor.h"
#include "mds/ops/context.h"
#include "mds/server/map_size.h"
#include "mds/server/mutation_targets.h"
#include "mds/server/server.h"
#include "mds/server/status.h"
#include "mds/state/versions.h"
#include "mds/tiering/service.h"
#include "mds/users/changes.h"

namespace cairn::mds {
namespace {

using schema::Mutation;

// True for mutations that need a write lease. They never wait for another client, because a holder
// must be able to finish them after a recall.
bool isHolders(Mutation::Reader m) {
  switch (m.which()) {
    case Mutation::SETATTR:
      return m.getSetattr().getSetSize() || m.getSetattr().getHeldNs() != 0;
    case Mutation::PROTECT:
      return m.getProtect().getLeased();
    case Mutation::ALLOC_CHUNKS:
    case Mutation::REMOVE_CHUNKS:
    case Mutation::COMMIT_WRITE:
    case Mutation::TAIL_CLEANED:
      return true;
    default:
      return false;
  }
}

// A sender withdraws its mutation by closing the connection. After a stall of this server, the
// request can be read before the close. A mount repeats the mutations that it still wants.
Result<void> checkAwaited(const RpcPeer& peer) {
  if (peer.gone()) return fail(Errc::kUnavailable, "the sender has given the request up");
  return {};
}

// The mutations of isHolders() that a shared lease allows. None replaces or removes a chunk.
bool isSharers(Mutation::Reader m) {
  if (m.isAllocChunks()) return !m.getAllocChunks().getOwn() && !m.getAllocChunks().hasNear();
  if (!m.isCommitWrite()) return false;
  const auto commit = m.getCommitWrite();
  return commit.getShared() && !commit.hasReplaced() && !commit.getTailCleaned() &&
         commit.getBlocks() == 0;
}

// Mutations that belong to no session. A session in the request is ignored.
bool isOutsideSessions(Mutation::Which which) {
  return which == Mutation::SESSION_OPEN || which == Mutation::OSD_REGISTER ||
         which == Mutation::POOL_CREATE || which == Mutation::OSD_SET ||
         which == Mutation::OSD_REMOVE || which == Mutation::POOL_SET ||
         which == Mutation::POOL_REMOVE || which == Mutation::REBALANCE_PAUSE ||
         which == Mutation::SNAPSHOT_REMOVE || which == Mutation::SNAPSHOT_SCHEDULE ||
         which == Mutation::QUOTA_SET || which == Mutation::QUOTA_REMOVE ||
         which == Mutation::TRASH_SET || which == Mutation::KEY_CREATE ||
         which == Mutation::KEY_REVOKE || which == Mutation::OSD_MAINTENANCE ||
         which == Mutation::CLIENT_EVICT || which == Mutation::SNAPSHOT_LOCK ||
         which == Mutation::SNAPSHOT_UNLOCK || which == Mutation::EXPIRY_SET ||
         which == Mutation::EXPIRY_UNSET || which == Mutation::CONFIG_SET ||
         which == Mutation::CONFIG_UNSET || which == Mutation::KEY_SET ||
         which == Mutation::WORM_SET || which == Mutation::WORM_SEAL ||
         which == Mutation::WORM_RELEASE;
}

// One store under two addresses: a copy runs beside the original, and writes could go to either.
// So a store may change its address only when its OSD can hold no lease. Errors:
//  - kInvalid while the OSD at the old address sends heartbeats. The new OSD soon gives up.
//  - kBusyTryLater while a long lease runs out. The new OSD keeps trying.
Result<void> checkStoreFree(const ClusterMap& map, const OsdMonitor& osds,
                            schema::OsdRegister::Reader r) {
  constexpr Duration kSilent = 5s;  // OSDs send a heartbeat at least once a second
  const Uuid uuid{r.getUuid().getHi(), r.getUuid().getLo()};
  for (const auto& [id, osd] : map.osds) {
    if (osd.uuid != uuid || osd.addr == r.getAddr().cStr()) continue;
    // An OSD that is down but has just sent a heartbeat is about to be marked up.
    if (!osd.up && osds.downFor(id) >= osds.lease()) continue;
    const std::string other = "osd." + std::to_string(id.value) + " at " + osd.addr;
    if (osds.downFor(id) > kSilent)
      return fail(Errc::kBusyTryLater, "the lease of " + other + " has not yet expired");
    return fail(Errc::kInvalid,
                other +
                    " has the same store, and holds its lease: one of the two stores is a "
                    "copy. To add an OSD, start it with an empty osd.data. To move an OSD, "
                    "stop it at its old address first");
  }
  return {};
}

// True if the mutation could do harm while the map shows a dead OSD as up. With fewer copies or a
// lower minSize, a group could come to depend on that OSD alone.
bool needsRollCall(Mutation::Reader m) {
  if (m.isPoolSet()) return m.getPoolSet().getSetReplicas() || m.getPoolSet().getSetMinSize();
  return m.isOsdMaintenance() && !m.getOsdMaintenance().getForce();
}

// Changes the cluster map.
bool isOfOsds(Mutation::Reader m) {
  switch (m.which()) {
    case Mutation::OSD_REGISTER:
    case Mutation::OSD_SET:
    case Mutation::OSD_MAINTENANCE:
    case Mutation::OSD_REMOVE:
    case Mutation::GROUP_REPORT:
    case Mutation::POOL_CREATE:
    case Mutation::POOL_SET:
    case Mutation::POOL_REMOVE:
    case Mutation::REBALANCE_PAUSE:
    case Mutation::KEY_CREATE:
    case Mutation::KEY_SET:
    case Mutation::KEY_REVOKE:
      return true;
    default:
      return false;
  }
}

// mkdir or rmdir in a directory `.snap`.
bool isInSnapshotList(Mutation::Reader m) {
  if (m.isMake())
    return S_ISDIR(m.getMake().getMode()) && viewOf(InodeId{m.getMake().getParent()}) == kListView;
  return m.isRemove() && m.getRemove().getDirectory() &&
         viewOf(InodeId{m.getRemove().getParent()}) == kListView;
}

// The kernel asks for a directory's attributes after each change of a name. These grant no lease.
void addDirectories(OutMessage& answer, const Changed& changed, StateMachine& state,
                    const Leases& leases) {
  std::vector<Inode> directories;
  for (InodeId dir : std::set{changed.directory, changed.otherDirectory}) {
    if (!dir || viewOf(dir) != 0) continue;
    if (auto inode = state.inode(dir)) directories.push_back(std::move(*inode));
  }
  auto body = answer.header().getBody().getAs<schema::MdsReply>();
  auto list = body.initChanged(static_cast<uint32_t>(directories.size()));
  for (uint32_t i = 0; i < list.size(); ++i) leases.describe({}, directories[i], list[i]);
}

uint64_t idOf(const std::string& reply) {
  FlatReader reader({reinterpret_cast<const uint8_t*>(reply.data()), reply.size()});
  auto r = reader.root<schema::MdsReply>();
  return r.isId() ? r.getId() : 0;
}

}  // namespace

// Data can be stored only once the pool's groups have OSDs.
Result<void> Server::checkPlaced(Mutation::Reader m) {
  InodeId ino;
  if (m.isAllocChunks()) ino = InodeId{m.getAllocChunks().getIno()};
  if (m.isMake() && m.getMake().getOpen()) ino = InodeId{m.getMake().getParent()};
  if (!ino) return {};
  auto inode = state_.inode(ino);
  if (!inode || placed_.contains(inode->pool)) return {};
  return fail(Errc::kUnavailable, whyNotPlaced(state_.map(), state_.map().pool(inode->pool)));
}

// Refuses a removed OSD. Its store would be registered as new, but still has its old id.
Result<void> Server::checkNotRemoved(OsdId osd) const {
  if (!osd || state_.map().osd(osd) != nullptr) return {};
  return fail(
      Errc::kWrongCluster,
      "osd." + std::to_string(osd.value) +
          " is not in the cluster: it was removed, or the metadata was restored from before it was "
          "added; if it was removed, move its store away to use its disk again");
}

// Two OSDs under one address: clients would reach one of them in place of the other.
Result<void> Server::checkAddressFree(schema::OsdRegister::Reader r) const {
  const Uuid uuid{r.getUuid().getHi(), r.getUuid().getLo()};
  for (const auto& [id, osd] : state_.map().osds)
    if (osd.up && osd.uuid != uuid && osd.addr == r.getAddr().cStr())
      return fail(Errc::kBusy, "osd." + std::to_string(id.value) + " on " +
                                   (osd.host.empty() ? "an unnamed host" : osd.host) +
                                   " serves at " + osd.addr +
                                   " already: give this OSD an address of its own "
                                   "(osd.advertise, osd.listen)");
  return {};
}

// Handles mutations during a map search. Those from OSDs change nothing. An administrator can put
// an OSD out to stop waiting for it.
Task<Result<OutMessage>> Server::searched(Mutation::Reader m, RpcPeer& peer) {
  OutMessage out;
  if (m.isOsdRegister()) {
    const auto uuid = m.getOsdRegister().getUuid();
    const Uuid store{uuid.getHi(), uuid.getLo()};
    auto id = co_await search_.idFor(peerAt_.at(&peer)->osd, store);
    CO_TRY(id);
    out.body<schema::MdsReply>().setId(id->value);
    co_return out;
  }
  if (m.isOsdSet() && m.getOsdSet().getSetIn() && !m.getOsdSet().getIn()) {
    search_.skip(OsdId{m.getOsdSet().getId()});
    out.body<schema::MdsReply>().setNone();
    co_return out;
  }
  co_return fail(Errc::kUnavailable, search_.problem());
}

Task<Result<OutMessage>> Server::mutate(schema::MdsRequest::Reader request, RpcPeer& peer) {
  auto m = request.getMutate();
  if (m.isAccessed()) co_return co_await accessed(request, peer.identity().key);
  if (m.isOsdRegister()) co_await osds_.recordProgress();  // the store is judged by the record
  if (search_.lasts() && isOfOsds(m)) co_return co_await searched(m, peer);
  if (m.isGroupReport()) co_return co_await groupReport(m, peer);
  const bool readOnly = m.isReadonlySet() || m.isReadonlyUnset();
  if (m.isSnapshotCreate() || readOnly || isInSnapshotList(m)) CO_TRY(checkAwaited(peer));
  if (m.isSnapshotCreate()) co_return co_await snapshotCreate(request, peer);
  if (readOnly) co_return co_await changeReadOnly(request, peer);
  if (isInSnapshotList(m)) co_return co_await changeSnapshots(request, peer);
  std::vector<NameLocks::Guard> locks;
  if (m.isOsdRegister()) {
    // Copies of a store register one at a time, so that the checks see the earlier registration.
    const auto uuid = m.getOsdRegister().getUuid();
    std::string key = NameLocks::key(InodeId{}, Uuid{uuid.getHi(), uuid.getLo()}.text());
    auto lock = co_await names_.lock(std::move(key), callerOf(peer));
    CO_TRY(lock);
    locks.push_back(std::move(*lock));
    CO_TRY(checkNotRemoved(peerAt_.at(&peer)->osd));
    CO_TRY(checkStoreFree(state_.map(), osds_, m.getOsdRegister()));
    CO_TRY(checkAddressFree(m.getOsdRegister()));
    osds_.warnIfSetBack(m.getOsdRegister());
  }
  CO_TRY(checkPlaced(m));
  CO_TRY(checkMapFits(state_.map(), m));
  if (needsRollCall(m)) CO_TRY(co_await osds_.rollCall(waiters_, callerOf(peer)));
  const bool opensSession = m.isSessionOpen();
  if (opensSession) {
    CO_TRY(co_await expireReplaced(m.getSessionOpen(), peer.identity().key.id));
    CO_TRY(co_await awaitTermsAtOsds(peer.identity().key.id, callerOf(peer)));
    if (sessions_.size() + openingSessions_ >= options_.maxSessions)
      co_return fail(Errc::kBusyTryLater, "there are too many clients: unmount or stop some");
    ++openingSessions_;
  }
  KJ_DEFER(if (opensSession) openingSessions_ -= 1);
  const SessionId session{isOutsideSessions(m.which()) ? 0 : request.getSession()};
  const bool takesLeases = sessions_.takesLeases(session);
  if (m.isAllocChunks())
    leases_.progressed(session, InodeId{m.getAllocChunks().getIno()}, env_.reactor.now());
  if (m.isCommitWrite())
    leases_.progressed(session, InodeId{m.getCommitWrite().getIno()}, env_.reactor.now());
  // A retry of an applied mutation changes nothing, so it needs no lease.
  const bool repeated = request.getOnlyIfDone() ||
                        (request.getSeq() != 0 && state_.remembers(session, request.getSeq()));
  if (!repeated) CO_TRY(space_.admits(m));
  if (!repeated) CO_TRY(auditor_->admits(m));
  if (!repeated) CO_TRY(checkNotInView(m));
  if (!repeated && m.isMake() && m.getMake().getOpen()) CO_TRY(sessions_.mayOpen(session, {}));
  if (takesLeases) CO_TRY(checkWriteLease(request, repeated));
  if (!repeated) CO_TRY(co_await quotas_.prepare(request, callerOf(peer)));
  Names names = namesOf(m);
  for (std::string& key : names.keys) {
    auto lock = co_await names_.lock(std::move(key), callerOf(peer));
    CO_TRY(lock);
    locks.push_back(std::move(*lock));
  }
  // If the name is missing, the state machine reports that, or returns the stored reply of a retry.
  auto inodeOf = [this](const std::optional<Names::Name>& name) {
    if (!name) return InodeId{};
    auto found = state_.lookup(name->parent, name->name);
    return found ? found->ino : InodeId{};
  };
  InodeId victim = inodeOf(names.victim);
  Changed changed = changedBy(m);
  if (m.isTrashRestore())
    if (auto entry = state_.trash().entry({changed.directory, m.getTrashRestore().getId()}))
      changed.inode = entry->ino;
  // A directory that becomes a realm must not stay delegated.
  if (m.isKeyCreate() && !m.getKeyCreate().hasUser())
    changed.inode = InodeId{m.getKeyCreate().getRealm()};
  MaybeClaim claim;
  std::pair<InodeId, InodeId> claimed;  // the changed inodes, apart from directories of the names
  // Sessions without leases may send a holder's mutations, which then need a claim like any other.
  if (!repeated && (changed.directory || changed.inode) && !(takesLeases && isHolders(m))) {
    // The sender's kernel does not know that a restore adds a name, so its leases are recalled too.
    const SessionId exempt = m.isTrashRestore() ? SessionId{} : session;
    const auto named = [&] {
      return std::pair(changed.inode ? changed.inode : inodeOf(names.moved),
                       names.exchanged ? inodeOf(names.exchanged) : victim);
    };
    // A batch takes no name locks. So the names can change until the directories are returned.
    while (true) {
      claimed = named();
      claim.emplace(leases_, callerOf(peer), exempt, ClaimKind::kChange,
                    std::initializer_list<InodeId>{changed.directory, changed.otherDirectory,
                                                   claimed.first, claimed.second});
      if (claim->ready()) break;
      CO_TRY(co_await claim->wait());
      victim = inodeOf(names.victim);
      if (named() == claimed) break;
    }
  }
  Leases::Moving moving;
  if (!repeated && (m.isLink() || m.isTrashRestore() ||
                    (m.isRename() && changed.directory != changed.otherDirectory))) {
    auto moves = co_await leases_.move(callerOf(peer));
    CO_TRY(moves);
    moving = std::move(*moves);
  }
  // From here on, wait only for the log.
  if (!repeated && !isHolders(m)) CO_TRY(checkAwaited(peer));
  if (!repeated && !sessions_.ignoresReadOnly(session) &&
      !state_.remembers(session, request.getSeq()))
    CO_TRY(readOnly_.check(m, victim));
  RemovalGate::Guard removal;
  std::vector<SessionId> openBy;
  if (victim) {
    removal = removals_.enter(victim);
    openBy = sessions_.mayHold(victim);
  }
  if (m.isSnapshotRemove() && m.getSnapshotRemove().getUnlessInUse()) {
    const auto which = m.getSnapshotRemove();
    auto unused = claimUnused(InodeId{which.getDir()}, nameOf(which.getName()));
    CO_TRY(unused);
    removal = std::move(*unused);
  }

  std::set<OsdMonitor::GroupKey> damaged;
  if (m.isOsdRemove() && !m.getOsdRemove().getLoseData() &&
      state_.map().osd(OsdId{m.getOsdRemove().getId()}) != nullptr) {
    auto known = osds_.damaged(m.getOsdRemove());
    CO_TRY(known);
    damaged = std::move(*known);
  }

  constexpr size_t kAddressWords = 64;
  const ClientKey* userKey = userKeyOf(peer.identity().key);
  Draft draft(m.totalSize().wordCount + (userKey != nullptr ? kAttributionWords : 0) +
              openBy.size() + 2 * request.getAnswered().size() + damaged.size() + kAddressWords +
              Origin::kWords + Steering::kWords);
  auto command = draft.command();
  if (!isOutsideSessions(m.which())) {
    command.setSession(session.value);
    command.setSeq(request.getSeq());
    command.setAckedBelow(request.getAckedBelow());
    if (request.hasAnswered()) command.setAnswered(request.getAnswered());
  }
  command.setOnlyIfDone(request.getOnlyIfDone());
  command.setMutation(m);
  // Only the leader needs this flag. In the log, older servers would audit the command differently.
  if (m.isSnapshotRemove()) command.getMutation().getSnapshotRemove().setUnlessInUse(false);
  tiering_->steer(command);
  Origin{request.getCaller(), peer.address(), peer.identity().key.id}.write(command);
  if (userKey != nullptr) attributeTo(userKey->user, command);
  if (m.isSessionOpen() && m.getSessionOpen().getAddr().size() == 0)
    command.getMutation().getSessionOpen().setAddr(peer.address().substr(0, 128));
  if (m.isOsdRemove()) {
    auto groups =
        command.getMutation().getOsdRemove().initDamaged(static_cast<uint32_t>(damaged.size()));
    uint32_t i = 0;
    for (const auto& [pool, pg] : damaged) {
      groups[i].setPool(pool.value);
      groups[i++].setPg(pg.value);
    }
  }
  if (!openBy.empty()) {
    auto list = command.initOpenBy(static_cast<uint32_t>(openBy.size()));
    for (uint32_t i = 0; i < openBy.size(); ++i) list.set(i, openBy[i].value);
  }
  auto reply = co_await proposer_.propose(std::move(draft));
  CO_TRY(reply);
  if (m.isSessionOpen()) {
    const SessionId opened{idOf(*reply)};
    forgetSession(peer);
    peerAt_.at(&peer)->session = opened;
    peerOf_[opened] = &peer;
    noteReadOnlyRule(opened, m.getSessionOpen().getReadOnly(), peer);
  }
  if (m.isOsdRegister()) peerAt_.at(&peer)->osd = OsdId{static_cast<uint32_t>(idOf(*reply))};
  if (victim) forgetIfGone(victim);
  if (m.isSnapshotRemove()) (void)co_await removedSnapshots_.journal();
  if (m.isKeyCreate()) CO_TRY(co_await awaitMapAtOsds(callerOf(peer)));
  if (m.isKeySet()) CO_TRY(co_await enforceNetworks(KeyId{m.getKeySet().getId()}, callerOf(peer)));
  if (m.isKeyRevoke()) CO_TRY(co_await awaitRevocation(callerOf(peer)));
  if (m.isClientEvict()) co_return co_await evict(SessionId{m.getClientEvict()}, callerOf(peer));
  if (m.isQuotaSet() || m.isQuotaRemove()) CO_TRY(co_await quotas_.announce(m, callerOf(peer)));
  if (m.isAudit() && m.getAudit().isWatch() && m.getAudit().getWatch())
    CO_TRY(co_await announceWatch(callerOf(peer)));
  if (m.isRename() && movedTreeIntoWatch(m.getRename())) {
    // A request that waits for new claims must hold nothing that others wait for (leases.h).
    removal = {};
    moving = {};
    claim.reset();
    locks.clear();
    CO_TRY(co_await announceWatch(callerOf(peer)));
  }
  if (!takesLeases) co_return answerOf(*reply);
  // A repeated request may be older than a read-only directory.
  const bool forWriting =
      m.isMake() && m.getMake().getOpen() && !(repeated && readOnly_.covers(changed.directory));
  auto answer = answerWithLeases(*reply, session, repeated,
                                 forWriting ? LeaseMode::kWrite : LeaseMode::kRead);
  // UserGuard does not check the directories that a repeated request names.
  if (answer && changed.directory && !(repeated && peer.identity().key.isOfUser()))
    addDirectories(*answer, changed, state_, leases_);
  if (answer && !repeated && (m.isRemove() || m.isRename()))
    answer->header().getBody().getAs<schema::MdsReply>().setUnbound(
        {claimed.first.value, claimed.second.value});
  co_return answer;
}

// The reporter is the OSD that registered or said hello on this connection.
Task<Result<OutMessage>> Server::groupReport(Mutation::Reader m, RpcPeer& peer) {
  const OsdId reporter = peerAt_.at(&peer)->osd;
  if (!reporter)
    co_return fail(Errc::kPermission, "only registered OSDs may report on placement groups");
  CO_TRY(co_await reports_.report(reporter, m.getGroupReport()));
  co_return answerOf({});
}

// Errors: kLeaseLost if the mutation needs a write lease that the session does not hold.
Result<void> Server::checkWriteLease(schema::MdsRequest::Reader request, bool repeated) {
  auto m = request.getMutate();
  if (repeated || !isHolders(m)) return {};
  const InodeId ino = changedBy(m).inode;
  if (leases_.held(SessionId{request.getSession()}, ino) == LeaseMode::kWrite &&
      (isSharers(m) || !leases_.table().shared(ino)))
    return {};
  if (!state_.inode(ino)) return {};  // the state machine reports the error
  return fail(Errc::kLeaseLost,
              "inode " + std::to_string(ino.value) + " is not leased to this session for writing");
}

// The state machine built the reply when it applied the mutation, perhaps long ago. This refreshes
// the inode's attributes in it and adds the session's grants.
Result<OutMessage> Server::answerWithLeases(const std::string& reply, SessionId session,
                                            bool repeated, LeaseMode wanted) {
  OutMessage out = answerOf(reply);
  auto body = out.header().getBody().getAs<schema::MdsReply>();
  if (!body.isEntry() && !body.isAttr()) return out;
  auto attr = body.isEntry() ? body.getEntry().getAttr() : body.getAttr();
  auto inode = state_.inode(InodeId{attr.getIno()});
  if (!inode) return out;  // removed since: old attributes, no lease
  Leases::Grants grants(leases_, session);
  if (body.isEntry() && repeated)
    TRY(queries_.writeEntry(body.initEntry(), *inode, grants, wanted));
  else
    grants.attr(*inode, attr, wanted);
  if (grants.serial() != 0) body.setLeaseSerial(grants.serial());
  return out;
}

void Server::forgetIfGone(InodeId ino) {
  const bool leased = leases_.table().anybodyHolds(ino), locked = locks_.table().anyOn(ino);
  if ((!leased && !locked) || state_.inode(ino)) return;
  if (leased) leases_.dropInode(ino);
  if (locked) locks_.dropInode(ino);
}

// A dead process trusts no lease, so there is nothing to wait for. Its requests may still be in
// flight, so it is fenced like any expired session.
Task<Result<void>> Server::expireReplaced(schema::SessionOpen::Reader open, KeyId key) {
  const SessionId id{open.getReplaces()};
  if (!sessions_.alive(id) || !checkKey(key, id)) co_return Result<void>{};
  const bool same = std::ranges::any_of(state_.sessions(), [&](const SessionInfo& s) {
    return s.id == id && s.pid == open.getReplacesPid() && s.host == open.getHost().cStr() &&
           s.mount == open.getMount().cStr();
  });
  if (!same) co_return Result<void>{};
  sessions_.refuse(id);
  env_.log.info("session replaced after a restart of its client", {{"session", id.value}});
  co_return co_await endSession(id, true);
}

Task<Result<void>> Server::endSession(SessionId session, bool expired) {
  if (const SessionInfo* client = state_.session(session); client != nullptr && expired)
    history_.record(clientEvent("client-expire", *client, "lost its session"));
  Draft draft;
  auto end = draft.mutation().initSessionEnd();
  end.setSession(session.value);
  end.setExpired(expired);
  auto done = co_await proposer_.propose(std::move(draft));
  CO_TRY(done);
  co_return Result<void>{};
}

}  // namespace cairn::mds
