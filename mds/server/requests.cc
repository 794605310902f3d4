// Requests other than mutations: dispatch, sessions and their open files, map.
#include <algorithm>

#include "common/logging/log.h"
#include "common/wire/cluster_key.h"
#include "mds/audit/auditor.h"
#include "mds/server/admission.h"
#include "mds/server/rights.h"
#include "mds/server/server.h"
#include "mds/server/status.h"
#include "mds/tiering/service.h"
#include "mds/trash/queries.h"

namespace cairn::mds {
namespace {

using schema::MdsRequest;

// Leaves a session room for the leases that it acquires before it next returns unused ones.
constexpr uint64_t kMaxKeptLeases = Leases::kMaxLeasesPerSession * 3 / 4;

// A confined key needs a permit with each chunk, so it must ask for the chunks separately.
bool getsChunk(MdsRequest::Reader request, RpcPeer& peer) {
  return request.getWithChunk() && !peer.identity().key.confined();
}

OutMessage none() {
  OutMessage out;
  out.body<schema::MdsReply>().setNone();
  return out;
}

// Adds the serial of the grants to a reply. Nothing may suspend between this and sending it.
Result<OutMessage> sealed(Result<OutMessage> answer, const Leases::Grants& grants) {
  if (answer && grants.serial() != 0)
    answer->body<schema::MdsReply>().setLeaseSerial(grants.serial());
  return answer;
}

}  // namespace

Task<Result<OutMessage>> Server::dispatch(MdsRequest::Reader request, RpcPeer& peer) {
  const SessionId session{request.getSession()};
  const Credential& key = peer.identity().key;
  CO_TRY(checkKey(key.id, session));
  CO_TRY(admit(request, peer.identity().role));
  CO_TRY(checkRights(key, request, options_.watchRole));
  if (key.confined()) CO_TRY(checkConfined(key, request));
  if (session) {
    CO_TRY(sessions_.touch(session, env_.reactor.now()));
    if (sessions_.heardAnswers(session, 0, request.getAckedBelow())) orphans_.kick();
    for (auto range : request.getAnswered())
      if (sessions_.heardAnswers(session, range.getFrom(), range.getTo())) orphans_.kick();
    CO_TRY(checkNotDrained(request));
  }
  switch (request.which()) {
    case MdsRequest::MUTATE:
      if (search_.lasts() && request.getMutate().isOsdRegister())  // it may end the search
        CO_TRY(co_await redoJournal());
      co_return co_await mutate(request, peer);
    case MdsRequest::LOOKUP:
      co_return co_await lookup(request, peer, realmOf(key));
    case MdsRequest::GETATTR:
      co_return co_await queryInode(request, InodeId{request.getGetattr()}, peer);
    case MdsRequest::READLINK:
      co_return co_await queryInode(request, InodeId{request.getReadlink()}, peer);
    case MdsRequest::GETXATTR:
      co_return co_await queryInode(request, InodeId{request.getGetxattr().getIno()}, peer);
    case MdsRequest::LISTXATTR:
      co_return co_await queryInode(request, InodeId{request.getListxattr()}, peer);
    case MdsRequest::READDIR:
      co_return co_await readdir(request, peer);
    case MdsRequest::TOTALS:
      co_return co_await totals_.answer(request.getTotals());
    case MdsRequest::DELEGATE:
      co_return delegate(session, request.getDelegate());
    case MdsRequest::BATCH:
      co_return co_await batch(request, peer);
    case MdsRequest::OPEN:
      co_return co_await open(request, peer);
    case MdsRequest::LEASE:
      co_return co_await lease(request, peer);
    case MdsRequest::LEASE_RETURN:
      co_return leaseReturn(session, request.getLeaseReturn());
    case MdsRequest::LOCK:
      co_return co_await lock(request, peer);
    case MdsRequest::LOCK_TEST:
      co_return co_await lockTest(request, peer);
    case MdsRequest::LOCK_CANCEL:
      locks_.cancel(session, request.getLockCancel());
      co_return none();
    case MdsRequest::LOCK_PROBED: {
      auto probed = request.getLockProbed();
      locks_.probed({session, InodeId{probed.getIno()}, probed.getSerial()});
      co_return none();
    }
    case MdsRequest::RELEASE:
      if (!key.isOfUser()) CO_TRY(noteOpens(session, request.getOpened()));
      co_return release(session, request.getRelease());
    case MdsRequest::CHUNKS:
      co_return queries_.chunks(request.getChunks());
    case MdsRequest::CHUNK_LIST:
      co_return queries_.chunkList(request.getChunkList());
    case MdsRequest::REMOVE_LEAKED:
      co_return co_await removeLeaked(request.getRemoveLeaked(), peer);
    case MdsRequest::FILES_IN_USE:
      co_return filesInUse(request.getFilesInUse());
    case MdsRequest::BLOCKERS:
      co_return blockers(InodeId{request.getBlockers()});
    case MdsRequest::DUMP:
      co_return co_await dump(request.getDump(), callerOf(peer));
    case MdsRequest::SNAPSHOTS:
      co_return snapshots(snapshotsOfSource(InodeId{request.getSnapshots()}),
                          request.getSnapshotsFrom());
    case MdsRequest::SNAPSHOTS_OF: {
      auto holders = state_.snapshotsOf(InodeId{request.getSnapshotsOf()});
      CO_TRY(holders);
      co_return snapshots(std::move(*holders));
    }
    case MdsRequest::SNAPSHOT_CHUNKS:
      co_return snapshotChunks(request.getSnapshotChunks());
    case MdsRequest::SNAPSHOT_CHANGES:
      co_return co_await snapshotChanges(request.getSnapshotChanges(), peer);
    case MdsRequest::SNAPSHOT_SCHEDULES:
      co_return schedules();
    case MdsRequest::TIER:
      co_return co_await tiering_->handle(request.getTier().getAs<schema::TierRequest>(),
                                          callerOf(peer),
                                          {request.getCaller(), peer.address(), key.id});
    case MdsRequest::STATFS:
      co_return statfs(InodeId{request.getStatfsOf()});
    case MdsRequest::TRASH_LIST:
      co_return listTrash(state_, request.getTrashList(),
                          key.isOfUser() ? userKeyOf(key)->user.uid : request.getCaller().getUid());
    case MdsRequest::TRASH_BINS:
      co_return listTrashBins(state_, InodeId{request.getTrashBins()});
    case MdsRequest::READ_ONLY_DIRS:
      co_return readOnly_.page(InodeId{request.getReadOnlyDirs()});
    case MdsRequest::SETTINGS_OF: {
      OutMessage out;
      CO_TRY(state_.settingsOf(request.getSettingsOf(), out.body<schema::MdsReply>()));
      co_return out;
    }
    case MdsRequest::CONFIG:
      co_return settings_.report(OsdId(request.getConfig()), options_.id, log_->group());
    case MdsRequest::DISKS:
      co_return disks_.list(OsdId(request.getDisks()));
    case MdsRequest::HISTORY:
      co_return history_.page(request.getHistory());
    case MdsRequest::LOAD:
      co_return load_.answer(request.getLoad());
    case MdsRequest::PLAN:
      co_return plan(request.getPlan());
    case MdsRequest::ALERTS:
      co_return history_.alerts();
    case MdsRequest::WORM_DIRS:
      co_return sealer_.list(InodeId{request.getWormDirs()});
    case MdsRequest::EXPIRY_RULES:
      co_return expiry_.list(InodeId{request.getExpiryRules()});
    case MdsRequest::EXPIRY_LIST:
      co_return listDue(state_, request.getExpiryList(), env_.reactor.wallNow());
    case MdsRequest::QUOTAS:
      co_return quotas_.list(request.getQuotas());
    case MdsRequest::OWNER_QUOTAS:
      co_return quotas_.list(request.getOwnerQuotas());
    case MdsRequest::QUOTA_RESERVE: {
      auto size = quotas_.reservations().reserve(session, request.getQuotaReserve());
      CO_TRY(size);
      OutMessage out;
      out.body<schema::MdsReply>().setReserved(*size);
      co_return out;
    }
    case MdsRequest::QUOTA_RETURN: {
      const auto kept = request.getQuotaReturn();
      quotas_.reservations().lower(session, InodeId{kept.getIno()}, kept.getSize());
      co_return none();
    }
    case MdsRequest::MAP: {
      OutMessage out;
      auto reply = out.body<schema::MdsReply>().initMap();
      writeMap(MapEpoch{request.getMap()}, options_.clientLease, reply);
      writeSpace(reply);
      settings_.tellClient(session, reply);
      co_return out;
    }
    case MdsRequest::KEEPALIVE: {
      if (session)
        unreached_.heard(session, request.getKeepalive().getUnreached(), env_.reactor.now());
      OutMessage out;
      auto reply = out.body<schema::MdsReply>().initKeepalive();
      reply.setWantsLoad(load_.heard(session, request.getKeepalive().getActivity()));
      sessions_.noteActivity(session, Activity::read(request.getKeepalive().getActivity()));
      if (const SessionInfo* client = state_.session(session))
        clocks_.heard(ClockWatch::Side::kClients, client->host,
                      request.getKeepalive().getActivity().getWallNs());
      writeMap(MapEpoch{request.getKeepalive().getMapEpoch()}, options_.clientLease, reply);
      writeSpace(reply);
      settings_.tellClient(session, reply);
      co_return out;
    }
    case MdsRequest::HEARTBEAT:
      co_return co_await heartbeat(request.getHeartbeat());
    case MdsRequest::REACH:
      co_return co_await reach(request.getReach());
    case MdsRequest::STATUS:
      co_return status();
    case MdsRequest::RESOLVE:
      co_return co_await resolve(request, peer);
    case MdsRequest::SESSION_CLOSE:
      co_await leases_.revokeAllSoft(session);
      CO_TRY(co_await endSession(session, false));
      co_return none();
    case MdsRequest::RECLAIM:
      co_return reclaim(session, request.getReclaim(), peer);
    case MdsRequest::AUDIT:
      co_return co_await auditor_->answer(request.getAudit(), !key.checkRole(KeyRole::ADMIN));
    case MdsRequest::GROUP:
      co_return fail(Errc::kNotSupported, "this metadata server is not in a group");
  }
  co_return fail(Errc::kNotSupported, "this metadata server does not know that request");
}

// ---- queries ----

// Waits until no other session has the write lease, so that our attributes are current.
Task<Result<void>> Server::settle(SessionId session, InodeId ino, RpcPeer& peer, MaybeClaim& claim,
                                  bool acceptsStale) {
  claim.emplace(leases_, callerOf(peer), session, ClaimKind::kAcquireRead,
                std::initializer_list<InodeId>{ino});
  if (acceptsStale) claim->acceptStale();
  co_return co_await claim->wait();
}

Task<Result<OutMessage>> Server::lookup(MdsRequest::Reader request, RpcPeer& peer, InodeId realm) {
  const SessionId session{request.getSession()};
  const InodeId parent{request.getLookup().getParent()};
  auto data = request.getLookup().getName();
  const std::string_view name(reinterpret_cast<const char*>(data.begin()), data.size());
  MaybeClaim claim;
  // Once is enough: if the directory is delegated again, those changes began after this request.
  if (leases_.namesBehind(session, parent)) {
    CO_TRY(co_await settle(session, parent, peer, claim));
    CO_TRY(recheckUser(request, peer));
  }
  auto found = state_.lookup(parent, name);
  while (found && leases_.statWaits(session, *found)) {
    CO_TRY(co_await settle(session, found->ino, peer, claim, found->isRegular()));
    CO_TRY(recheckUser(request, peer));
    found = state_.lookup(parent, name);  // may be a different inode
  }
  // This refuses ".." of the realm's top, and snapshots that are older than the realm.
  if (found && realm && found->realm != realm) co_return fail(Errc::kAccess);
  Leases::Grants grants(leases_, session);
  auto out = queries_.lookup(parent, found, sessions_.takesLeases(session),
                             getsChunk(request, peer), grants);
  co_return sealed(std::move(out), grants);
}

Task<Result<OutMessage>> Server::readdir(MdsRequest::Reader request, RpcPeer& peer) {
  const SessionId session{request.getSession()};
  const InodeId dir{request.getReaddir().getIno()};
  const Credential& key = peer.identity().key;
  MaybeClaim claim;
  if (leases_.namesBehind(session, dir)) {
    CO_TRY(co_await settle(session, dir, peer, claim));
    CO_TRY(checkKey(key.id, session));
    CO_TRY(recheckUser(request, peer));
  }
  Leases::Grants grants(leases_, session);
  auto out = queries_.readdir(request.getReaddir(), session, sessions_.takesLeases(session),
                              getsChunk(request, peer), shownIn(dir, key), grants);
  addTimes(out, dir);
  co_return sealed(std::move(out), grants);
}

Task<Result<OutMessage>> Server::queryInode(MdsRequest::Reader request, InodeId ino,
                                            RpcPeer& peer) {
  const SessionId session{request.getSession()};
  MaybeClaim claim;
  auto inode = state_.inode(ino);
  if (inode && leases_.statWaits(session, *inode)) {
    CO_TRY(co_await settle(session, ino, peer, claim, inode->isRegular()));
    CO_TRY(recheckUser(request, peer));
    inode = state_.inode(ino);
  }
  CO_TRY(inode);
  switch (request.which()) {
    case MdsRequest::READLINK: {
      auto out = queries_.readlink(*inode);
      addTimes(out, ino);
      co_return out;
    }
    case MdsRequest::GETXATTR:
      co_return queries_.getxattr(request.getGetxattr());
    case MdsRequest::LISTXATTR:
      co_return queries_.listxattr(ino);
    default: {
      Leases::Grants grants(leases_, session);
      auto out = queries_.attr(*inode, grants);
      co_return sealed(std::move(out), grants);
    }
  }
}

Task<Result<OutMessage>> Server::resolve(MdsRequest::Reader request, RpcPeer& peer) {
  const SessionId session{request.getSession()};
  const std::string_view path(request.getResolve().begin(), request.getResolve().size());
  MaybeClaim claim;
  std::set<InodeId> settled;
  const auto stale = [&](InodeId dir) {
    return !settled.contains(dir) && leases_.namesBehind(session, dir);
  };
  auto inode = queries_.resolve(path, stale);
  while (inode && leases_.behind(session, *inode)) {
    CO_TRY(co_await settle(session, inode->ino, peer, claim));
    settled.insert(inode->ino);
    inode = queries_.resolve(path, stale);
  }
  CO_TRY(inode);
  Leases::Grants grants(leases_, session);
  auto out = queries_.entry(*inode, grants);
  co_return sealed(std::move(out), grants);
}

// ---- open files and leases ----

Task<Result<OutMessage>> Server::open(MdsRequest::Reader request, RpcPeer& peer) {
  const SessionId session{request.getSession()};
  const InodeId ino{request.getOpen().getIno()};
  if (request.getOpen().getWrite()) CO_TRY(checkWriteOpen(session, ino));
  co_await removals_.passed(ino);
  MaybeClaim claim;
  auto inode = state_.inode(ino);
  if (inode && leases_.behind(session, *inode)) {
    const bool sawStale = leases_.writersAbsent(ino);
    const std::tuple rights{inode->mode, inode->uid, inode->gid};
    CO_TRY(co_await settle(session, ino, peer, claim));
    co_await removals_.passed(ino);
    inode = state_.inode(ino);
    // The writer is back with a chmod. After this error, the kernel checks the permissions again.
    if (sawStale && inode && rights != std::tie(inode->mode, inode->uid, inode->gid))
      co_return fail(Errc::kStale, "the file's permissions have changed; open it again");
  }
  if (!sessions_.alive(session)) co_return fail(Errc::kSessionExpired);
  CO_TRY(inode);
  CO_TRY(recheckUser(request, peer));
  if (request.getOpen().getWrite()) CO_TRY(checkWriteOpen(session, ino));  // again after the waits
  // Only sessions that already hold an unlinked inode may open it.
  if (inode->nlink == 0 && sessions_.surelyNotHolding(session, ino)) co_return fail(Errc::kStale);
  CO_TRY(sessions_.mayOpen(session, ino));
  sessions_.noteOpen(session, ino);
  marker_.used(ino);
  Leases::Grants grants(leases_, session);
  auto out = queries_.entry(*inode, grants,
                            request.getOpen().getWrite() ? LeaseMode::kWrite : LeaseMode::kRead);
  co_return sealed(std::move(out), grants);
}

Task<Result<OutMessage>> Server::lease(MdsRequest::Reader request, RpcPeer& peer) {
  const SessionId session{request.getSession()};
  const InodeId ino{request.getLease().getIno()};
  const LeaseMode wanted = request.getLease().getWrite() ? LeaseMode::kWrite : LeaseMode::kRead;
  if (!sessions_.takesLeases(session))
    co_return fail(Errc::kInvalid,
                   "this session cannot hold leases: it did not declare that it answers recalls");
  if (wanted == LeaseMode::kWrite) CO_TRY(checkMayWrite(session, ino));
  auto inode = state_.inode(ino);
  CO_TRY(inode);
  if (wanted == LeaseMode::kWrite && !inode->isRegular())
    co_return fail(Errc::kInvalid, "only files can be leased for writing");
  const bool shares = wanted == LeaseMode::kWrite && request.getLease().getShare() &&
                      leases_.hasOtherWriter(session, ino);
  Leases::Claim claim(
      leases_, callerOf(peer), shares ? kSharers : session,
      wanted == LeaseMode::kWrite ? ClaimKind::kAcquireWrite : ClaimKind::kAcquireRead, {ino});
  if (!claim.ready()) {
    CO_TRY(co_await claim.wait());
    CO_TRY(recheckUser(request, peer));
    if (wanted == LeaseMode::kWrite) CO_TRY(checkMayWrite(session, ino));
    inode = state_.inode(ino);
    CO_TRY(inode);
    if (!sessions_.alive(session)) co_return fail(Errc::kSessionExpired);
  }
  if (inode->nlink == 0 && sessions_.surelyNotHolding(session, ino)) co_return fail(Errc::kStale);
  if (sessions_.isUnreclaimed(session))
    co_return fail(Errc::kInvalid,
                   "the session must reclaim its leases and locks before it requests more");
  Leases::Grants grants(leases_, session);
  const Sharing sharing = shares ? grants.share(*inode) : Sharing::kNo;
  auto out = queries_.entry(*inode, grants, wanted, shares ? nullptr : &claim);
  CO_TRY(out);
  out->body<schema::MdsReply>().setShared(shares);
  out->body<schema::MdsReply>().setMayExtend(sharing == Sharing::kExtending);
  co_return sealed(std::move(out), grants);
}

Result<OutMessage> Server::leaseReturn(SessionId session,
                                       capnp::List<schema::LeaseReturn>::Reader leases) {
  const TimePoint now = env_.reactor.now();
  for (auto back : leases) leases_.giveBack(session, back, now);
  waiters_.wake();
  return none();
}

// These files are open already, and a lease return may be waiting for the reply. So this does not
// wait, and refuses only a client that is far beyond its limit.
Result<void> Server::noteOpens(SessionId session, capnp::List<uint64_t>::Reader inodes) {
  if (inodes.size() != 0 &&
      sessions_.opens().opensOf(session) + inodes.size() > 2 * Sessions::kMaxOpensPerSession)
    return fail(Errc::kTooManyFiles, "the session reports more open files than it can have");
  for (uint64_t id : inodes) {
    sessions_.noteOpen(session, InodeId{id});
    marker_.used(InodeId{id});
  }
  return {};
}

Result<OutMessage> Server::release(SessionId session, capnp::List<uint64_t>::Reader inodes) {
  for (uint64_t id : inodes) {
    const InodeId ino{id};
    if (sessions_.opens().holds(session, ino)) marker_.used(ino);
    sessions_.release(session, ino);
    auto inode = state_.inode(ino);
    if (inode && inode->nlink == 0) orphans_.kick();
  }
  return none();
}

Result<OutMessage> Server::reclaim(SessionId session, schema::Reclaim::Reader reclaim,
                                   RpcPeer& peer) {
  // A correct client stays far below these limits.
  if (sessions_.opens().opensOf(session) > 2 * Sessions::kMaxOpensPerSession ||
      leases_.table().heldBy(session) > 2 * Leases::kMaxLeasesPerSession)
    return fail(Errc::kTooManyFiles, "the session reclaims more files than it can have held");
  std::vector<InodeId> open;
  open.reserve(reclaim.getOpen().size());
  for (uint64_t id : reclaim.getOpen()) open.emplace_back(id);
  TRY(reclaimLocks(peer, session, reclaim));
  const bool leases =
      reclaim.getLeases() || reclaim.getRead().size() != 0 || reclaim.getWrite().size() != 0;
  if (reclaim.getSnapshots()) sessions_.knowsSnapshots(session);
  if (reclaim.getProtection()) sessions_.knowsProtection(session);
  noteReadOnlyRule(session, reclaim.getReadOnly(), peer);
  uint64_t& serial = peerAt_.at(&peer)->reclaimSerial;
  sessions_.reclaim(session, open, leases, false);
  serial = leases_.reclaim(session, reclaim, serial, [&](InodeId ino) {
    return mayReclaimWriteLease(peer.identity().key, ino);
  });
  OutMessage out = none();
  out.body<schema::MdsReply>().setLeaseSerial(serial);
  // The permissions of a user key are checked at each open.
  out.body<schema::MdsReply>().setTakesOpens(!peer.identity().key.isOfUser());
  if (reclaim.getLast()) {
    sessions_.setLapses(session, reclaim.getLapses());
    sessions_.reclaim(session, {}, leases, true);
    scope_.spawn(leases_.revokeAllSoft(session, serial));
    scope_.spawn(resend(session, leases_.reclaimed(session, std::exchange(serial, 0))));
  }
  orphans_.kick();
  return out;
}

// Runs from the event loop, so it follows the reply to the reclaim.
Task<void> Server::resend(SessionId session, std::vector<Recall> recalls) {
  for (const Recall& recall : recalls) pushRecall(recall);
  locks_.resendProbes(session);
  co_return;
}

void Server::writeMap(MapEpoch known, Duration lease, schema::MapReply::Builder reply,
                      bool forOsd) {
  const ClusterMap& map = state_.map();
  reply.setEpoch(map.epoch.value);
  reply.setLeaseMs(static_cast<uint32_t>(lease / 1ms));
  if (known >= map.epoch) return;
  ClusterMap sent = osds_.currentMap();
  if (forOsd) sent.keys = map.keys;  // with the secrets for permits
  sent.write(reply.initMap());
}

void Server::writeSpace(schema::MapReply::Builder reply) {
  auto full = osds_.nearlyFull();
  // A write into a full pool waits while there is garbage. A program that removes each failed file
  // would otherwise wait for the next pass at every file.
  if (!full.empty()) garbage_.hurry();
  // A buffered write could not get its chunk, and would fail after its file was closed.
  if (!space_.problem().empty()) {
    full.clear();
    for (const auto& [id, pool] : state_.map().pools) full.push_back(id);
  }
  auto pools = reply.initNearlyFull(static_cast<uint32_t>(full.size()));
  for (uint32_t i = 0; i < pools.size(); ++i) pools.set(i, full[i].value);
  reply.setFreeing(state_.counts().garbage != 0 || orphans_.busy() || trash_.mayFree());
  reply.setClockNs(env_.reactor.wallNow());
  const uint64_t share = options_.keptLeases / std::max<size_t>(sessions_.size(), 1);
  reply.setKeptLeases(static_cast<uint32_t>(std::min(share, kMaxKeptLeases)));
}

Task<Result<OutMessage>> Server::removeLeaked(capnp::List<schema::StoredChunk>::Reader suspects,
                                              RpcPeer& peer) {
  std::vector<Suspect> list;
  for (auto s : suspects) list.push_back({ChunkId{s.getChunk()}, PoolId{s.getPool()}});
  auto removed = co_await leaks_.remove(std::move(list), callerOf(peer));
  CO_TRY(removed);
  OutMessage out;
  auto ids = out.body<schema::MdsReply>().initLeaked(static_cast<uint32_t>(removed->size()));
  for (uint32_t i = 0; i < ids.size(); ++i) ids.set(i, (*removed)[i].value);
  co_return out;
}

Task<Result<OutMessage>> Server::heartbeat(schema::Heartbeat::Reader beat) {
  OutMessage out;
  auto reply = out.body<schema::MdsReply>().initHeartbeat();
  const bool isNew = met_.insert(OsdId{beat.getOsd()}).second;
  if (!search_.lasts() && isNew && beat.getHeldEpoch() > before_.value)
    CO_TRY(co_await beginSearch());
  // A heartbeat may end the search, and another one may end it during this wait.
  if (search_.lasts()) CO_TRY(co_await redoJournal());
  if (search_.lasts()) {
    CO_TRY(co_await search_.heartbeat(beat, reply));
    co_return out;
  }
  const OsdId id{beat.getOsd()};
  const OsdEntry* osd = state_.map().osd(id);
  if (osd != nullptr)
    clocks_.heard(ClockWatch::Side::kServers, osd->host, beat.getActivity().getWallNs());
  const bool rests = osd != nullptr && osd->incarnation == beat.getIncarnation() &&
                     unfit_.heard(state_.map(), id, beat.getUnfit(), env_.reactor.now());
  if (!rests)
    CO_TRY(co_await osds_.heartbeat(beat));
  else if (beat.getUnleased())
    osds_.resigned(id);
  waiters_.wake();
  writeMap(MapEpoch{beat.getMapEpoch()}, rests ? Duration::zero() : options_.osdLease, reply, true);
  reply.setAdopted(osds_.adopted().value);
  scrubWatch_.heartbeat(beat);
  bucketWatch_.heartbeat(beat);
  settings_.heartbeat(beat, reply);
  disks_.heartbeat(beat);
  const std::string& seal = auditor_->publishedSeal();
  if (!seal.empty()) reply.setSeal(kj::arrayPtr(seal.data(), seal.size()).asBytes());
  co_return out;
}

Task<Result<void>> Server::beginTimeline() {
  Draft draft;
  draft.mutation().setNewTimeline();
  CO_TRY(co_await proposer_.propose(std::move(draft)));
  co_return {};
}

// The mounts' caches are newer than this metadata, so all sessions are expired.
Task<Result<void>> Server::beginSearch() {
  env_.log.error("this metadata is an old copy: OSDs have served newer metadata since");
  Draft draft;
  draft.mutation().setMapLost();
  auto lost = co_await proposer_.propose(std::move(draft));
  CO_TRY(lost);
  CO_TRY(co_await beginTimeline());
  for (const SessionInfo& s : state_.sessions()) CO_TRY(co_await endSession(s.id, true));
  co_return Result<void>{};
}

Task<Result<void>> Server::redoJournal() {
  CO_TRY(co_await tiering_->redoJournal());
  co_return co_await removedSnapshots_.renameRevived();
}

}  // namespace cairn::mds
