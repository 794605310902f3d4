#include "mds/server/admission.h"

#include <cstdio>
#include <string>

#include "common/base/batch_limits.h"
#include "common/base/units.h"
#include "common/cluster/client_keys.h"
#include "common/cluster/key_terms.h"
#include "common/locks/lock_ranges.h"
#include "common/net/network.h"
#include "mds/audit/origin.h"
#include "mds/server/mutation_targets.h"
#include "mds/server/retention.h"
#include "mds/settings/service.h"
#include "mds/trash/table.h"

namespace cairn::mds {
namespace {

using schema::MdsRequest;
using schema::Mutation;
using Role = schema::Hello::Role;

Result<void> checkName(capnp::Data::Reader name) {
  if (name.size() > kMaxNameBytes)
    return fail(Errc::kNameTooLong, "a name has at most " + std::to_string(kMaxNameBytes) +
                                        " bytes; this one has " + std::to_string(name.size()));
  if (name.size() == 0) return fail(Errc::kInvalid, "a name is empty");
  for (uint8_t c : name)
    if (c == 0 || c == '/') return fail(Errc::kInvalid, "a name contains a slash or a zero byte");
  return {};
}

Result<void> checkLabel(std::string_view what, capnp::Text::Reader text,
                        size_t limit = kMaxLabelBytes) {
  if (text.size() > limit)
    return fail(Errc::kInvalid,
                std::string(what) + " has more than " + std::to_string(limit) + " bytes");
  for (char c : text)
    if (static_cast<unsigned char>(c) < ' ')
      return fail(Errc::kInvalid, std::string(what) + " contains a control character");
  return {};
}

Result<void> checkXattrName(schema::XattrName::Reader x) {
  if (x.getName().size() == 0 || x.getName().size() > kMaxNameBytes)
    return fail(Errc::kInvalid, "the name of an extended attribute has 1 to 255 bytes");
  for (uint8_t c : x.getName())
    if (c == 0) return fail(Errc::kInvalid, "an attribute's name contains a zero byte");
  return {};
}

Result<void> checkChunks(schema::Chunks::Reader c) {
  if (c.getCount() > kMaxChunksAsked)
    return fail(Errc::kInvalid,
                "at most " + std::to_string(kMaxChunksAsked) + " chunks can be requested at once");
  if (uint64_t{c.getFirst()} + c.getCount() > kMaxFileSize / kChunkSize)
    return fail(Errc::kTooBig, "the maximum file size is 2^50 bytes");
  return {};
}

Result<void> onlyLeader() {
  return fail(Errc::kPermission, "only the leading metadata server may make this change");
}

Result<void> only(Role role, Role needed, std::string_view who) {
  if (role == needed) return {};
  return fail(Errc::kPermission, "only " + std::string(who) + " may ask for this");
}

Result<void> checkLock(schema::FileLock::Reader lock, bool unlocks) {
  if (static_cast<uint16_t>(lock.getSpace()) > 1 || static_cast<uint16_t>(lock.getType()) > 2)
    return fail(Errc::kInvalid, "unknown kind of lock");
  if (lock.getType() == schema::LockType::NONE && !unlocks)
    return fail(Errc::kInvalid, "a lock must be a read lock or a write lock");
  if (lock.getStart() > lock.getEnd() || lock.getEnd() > kLastLockByte)
    return fail(Errc::kInvalid,
                "a lock's start must not be after its end, and its end must be at most 2^63-1");
  if (lock.getSpace() == schema::LockSpace::FLOCK &&
      (lock.getStart() != 0 || lock.getEnd() != kLastLockByte))
    return fail(Errc::kInvalid, "a flock lock must cover the whole file");
  return {};
}

Result<void> checkSnapshotName(auto snapshot) {
  (void)snapshot.getFile();
  return checkName(snapshot.getName());
}

Result<void> checkMake(schema::Make::Reader m) {
  if (!m.getUnnamed()) TRY(checkName(m.getName()));
  if (m.getUnnamed() && m.getName().size() != 0)
    return fail(Errc::kInvalid, "a request for an unnamed file contains a name");
  if (m.getTarget().size() > kMaxSymlinkBytes)
    return fail(Errc::kNameTooLong, "a symbolic link's target has at most " +
                                        std::to_string(kMaxSymlinkBytes) + " bytes");
  return {};
}

Result<void> checkRegister(schema::OsdRegister::Reader r) {
  (void)r.getUuid().getHi();
  constexpr size_t kMaxRuns = 1024;
  if (r.getRuns().size() > kMaxRuns) return fail(Errc::kInvalid, "an OSD lists too many runs");
  TRY(checkLabel("an OSD's address", r.getAddr()));
  TRY(checkLabel("an OSD's host", r.getHost(), 255));
  TRY(checkLabel("an OSD's rack", r.getRack(), 255));
  auto addr = parseEndpoint(std::string_view(r.getAddr().begin(), r.getAddr().size()));
  if (!addr) return fail(Errc::kInvalid, "an OSD's address: " + addr.error().message);
  if (!isKnownClass(r.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");
  return {};
}

Result<void> checkPool(schema::PoolCreate::Reader p) {
  TRY(checkLabel("a pool's name", p.getName(), kMaxPoolNameBytes));
  TRY(checkLabel("a primary domain", p.getPrimaryDomain(), 255));
  if (p.getName().size() == 0) return fail(Errc::kInvalid, "a pool needs a name");
  if (!isKnownClass(p.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");
  if (static_cast<uint16_t>(p.getFailureDomain()) > 2)
    return fail(Errc::kInvalid, "unknown failure domain");
  return {};
}

Result<void> checkPoolSet(schema::PoolSet::Reader p) {
  TRY(checkLabel("a pool's name", p.getName(), kMaxPoolNameBytes));
  TRY(checkLabel("a primary domain", p.getPrimaryDomain(), 255));
  if (!isKnownClass(p.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");
  return {};
}

Result<void> checkPlan(schema::Plan::Reader plan) {
  constexpr size_t kMaxPools = 8;  // each one places all groups again, while other requests wait
  if (size_t{plan.getLost().size()} + plan.getOsds().size() + plan.getAdded().size() >
          kMaxOsdsAtOnce ||
      size_t{plan.getPools().size()} + plan.getCreated().size() > kMaxPools)
    return fail(Errc::kTooBig, "a plan can change at most " + std::to_string(kMaxOsdsAtOnce) +
                                   " OSDs and " + std::to_string(kMaxPools) + " pools");
  for (auto osd : plan.getAdded()) {
    TRY(checkLabel("an OSD's host", osd.getHost(), 255));
    TRY(checkLabel("an OSD's rack", osd.getRack(), 255));
    if (!isKnownClass(osd.getDeviceClass())) return fail(Errc::kInvalid, "unknown device class");
  }
  for (auto set : plan.getPools()) TRY(checkPoolSet(set));
  for (auto create : plan.getCreated()) TRY(checkPool(create));
  return {};
}

Result<void> checkAudit(schema::AuditChange::Reader change, Role role) {
  if (change.isWatch()) return only(role, Role::ADMIN, "administrators");
  if (!change.isRead() && !change.isUnlinked()) return onlyLeader();
  if ((change.isRead() ? change.getRead() : change.getUnlinked()).size() > kMaxPathBytes)
    return fail(Errc::kNameTooLong, "a path has at most 4096 bytes");
  return {};
}

Result<void> checkWriters(capnp::List<schema::Caller>::Reader writers) {
  constexpr size_t kMaxWriters = 64;
  if (writers.size() > kMaxWriters) return fail(Errc::kTooBig, "too many writers at once");
  for (auto writer : writers) TRY(checkCaller(writer));
  return {};
}

// Follows every pointer of the mutation, so that a malformed text or list throws here and not while
// the command is applied.
Result<void> admitMutation(MdsRequest::Reader request, Role role) {
  auto m = request.getMutate();
  if (m.totalSize().wordCount * sizeof(capnp::word) > kMaxCommandBytes)
    return fail(Errc::kTooBig, "a change has at most 1 MiB");
  bool needsSession = true;
  switch (m.which()) {
    case Mutation::MAKE:
      TRY(checkMake(m.getMake()));
      break;
    case Mutation::LINK:
      TRY(checkName(m.getLink().getName()));
      break;
    case Mutation::REMOVE:
      TRY(checkName(m.getRemove().getName()));
      (void)m.getRemove().getOnly();
      if (m.getRemove().getExpired()) return onlyLeader();
      break;
    case Mutation::RENAME:
      TRY(checkName(m.getRename().getName()));
      TRY(checkName(m.getRename().getNewName()));
      (void)m.getRename().getOnly();
      break;
    case Mutation::SETATTR:
      (void)m.getSetattr().getIno();
      break;
    case Mutation::RESERVE_INODES:
      break;
    case Mutation::PROTECT:
      (void)m.getProtect().getIno();
      break;
    case Mutation::SETXATTR:
      if (m.getSetxattr().getName().size() == 0 || m.getSetxattr().getName().size() > kMaxNameBytes)
        return fail(Errc::kInvalid, "the name of an extended attribute has 1 to 255 bytes");
      for (uint8_t c : m.getSetxattr().getName())
        if (c == 0) return fail(Errc::kInvalid, "an attribute's name contains a zero byte");
      if (m.getSetxattr().getValue().size() > kMaxXattrBytes)
        return fail(Errc::kTooBig, "the value of an extended attribute has at most 64 KiB");
      break;
    case Mutation::REMOVEXATTR:
      TRY(checkXattrName(m.getRemovexattr()));
      break;
    case Mutation::ALLOC_CHUNKS:
      TRY(checkChunks(m.getAllocChunks()));
      break;
    case Mutation::REMOVE_CHUNKS:
      TRY(checkChunks(m.getRemoveChunks()));
      break;
    case Mutation::COMMIT_WRITE:
      if (m.getCommitWrite().getWritten().size() > kMaxChunksAsked)
        return fail(Errc::kTooBig, "too many chunks were written at once");
      TRY(checkWriters(m.getCommitWrite().getWriters()));
      break;
    case Mutation::AUDIT:
      TRY(checkAudit(m.getAudit(), role));
      needsSession = !m.getAudit().isWatch();
      break;
    case Mutation::TAIL_CLEANED:
      (void)m.getTailCleaned().getIno();
      break;
    case Mutation::ACCESSED:
      if (m.getAccessed().getAccesses().size() > kMaxAccesses)
        return fail(Errc::kTooBig, "too many access times at once");
      break;
    case Mutation::SET_LAYOUT:
      TRY(checkLabel("a pool's name", m.getSetLayout().getPool(), kMaxPoolNameBytes));
      needsSession = false;
      break;
    case Mutation::SESSION_OPEN:
      TRY(only(role, Role::CLIENT, "clients"));
      TRY(checkLabel("a client's address", m.getSessionOpen().getAddr()));
      if (m.getSessionOpen().getMount().size() > kMaxPathBytes)
        return fail(Errc::kInvalid, "a mount point has more than 4096 bytes");
      TRY(checkLabel("a client's host", m.getSessionOpen().getHost()));
      needsSession = false;
      break;
    case Mutation::OSD_REGISTER:
      TRY(only(role, Role::OSD, "OSDs"));
      TRY(checkRegister(m.getOsdRegister()));
      needsSession = false;
      break;
    case Mutation::GROUP_REPORT:
      TRY(only(role, Role::OSD, "OSDs"));
      if (m.getGroupReport().size() > kMaxGroupChanges)
        return fail(Errc::kTooBig, "too many changes of groups at once");
      needsSession = false;
      break;
    case Mutation::TAIL_DOUBTED:
      (void)m.getTailDoubted().getIno();
      [[fallthrough]];
    case Mutation::OSD_SET:
    case Mutation::OSD_REMOVE:
    case Mutation::REBALANCE_PAUSE:
    case Mutation::CLIENT_EVICT:
      TRY(only(role, Role::ADMIN, "administrators"));
      needsSession = false;
      break;
    case Mutation::OSD_MAINTENANCE:
      TRY(only(role, Role::ADMIN, "administrators"));
      if (m.getOsdMaintenance().getOsds().size() > kMaxOsdsAtOnce)
        return fail(Errc::kTooBig, "too many OSDs at once");
      needsSession = false;
      break;
    case Mutation::POOL_SET:
      TRY(only(role, Role::ADMIN, "administrators"));
      TRY(checkPoolSet(m.getPoolSet()));
      needsSession = false;
      break;
    case Mutation::POOL_REMOVE:
      TRY(only(role, Role::ADMIN, "administrators"));
      TRY(checkLabel("a pool's name", m.getPoolRemove(), kMaxPoolNameBytes));
      needsSession = false;
      break;
    case Mutation::SNAPSHOT_CREATE:
      TRY(only(role, Role::ADMIN, "administrators"));
      if (m.getSnapshotCreate().getName().size() != 0)
        TRY(checkName(m.getSnapshotCreate().getName()));
      needsSession = false;
      break;
    case Mutation::SNAPSHOT_SCHEDULE: {
      TRY(only(role, Role::ADMIN, "administrators"));
      auto schedule = m.getSnapshotSchedule();
      TRY(checkLabel("a schedule's retention", schedule.getKeep(), 64));
      if (schedule.getEverySec() != 0)
        TRY(parseRetention({schedule.getKeep().begin(), schedule.getKeep().size()}));
      needsSession = false;
      break;
    }
    case Mutation::SNAPSHOT_REMOVE:
    case Mutation::SNAPSHOT_LOCK:
    case Mutation::SNAPSHOT_UNLOCK:
      TRY(only(role, Role::ADMIN, "administrators"));
      TRY(m.isSnapshotLock() ? checkSnapshotName(m.getSnapshotLock())
                             : checkSnapshotName(m.isSnapshotRemove() ? m.getSnapshotRemove()
                                                                      : m.getSnapshotUnlock()));
      needsSession = false;
      break;
    case Mutation::KEY_CREATE:
    case Mutation::KEY_REVOKE: {
      TRY(only(role, Role::ADMIN, "administrators"));
      const auto name = m.isKeyCreate() ? m.getKeyCreate().getName() : m.getKeyRevoke();
      TRY(ClientKeys::checkName({name.begin(), name.size()}));
      if (m.isKeyCreate()) (void)m.getKeyCreate().getPermitSecret();
      if (m.isKeyCreate()) TRY(checkKeyTerms(KeyTerms::read(m.getKeyCreate().getTerms())));
      needsSession = false;
      break;
    }
    case Mutation::KEY_SET:
      TRY(only(role, Role::ADMIN, "administrators"));
      // `cairn key create` asks with id 0 whether this server knows terms.
      if (m.getKeySet().getId() == 0) return fail(Errc::kNotFound, "there is no key with id 0");
      TRY(checkKeyTerms(KeyTerms::read(m.getKeySet().getTerms())));
      needsSession = false;
      break;
    case Mutation::READONLY_SET:
    case Mutation::READONLY_UNSET:
      TRY(only(role, Role::ADMIN, "administrators"));
      (void)(m.isReadonlySet() ? m.getReadonlySet() : m.getReadonlyUnset()).getDir();
      needsSession = false;
      break;
    case Mutation::TRASH_SET:
      TRY(only(role, Role::ADMIN, "administrators"));
      (void)m.getTrashSet().getDir();
      needsSession = false;
      break;
    case Mutation::CONFIG_SET:
    case Mutation::CONFIG_UNSET: {
      TRY(only(role, Role::ADMIN, "administrators"));
      const auto change = m.isConfigSet() ? m.getConfigSet() : m.getConfigUnset();
      TRY(checkLabel("a setting's name", change.getName(), 64));
      TRY(checkLabel("a setting's value", change.getValue(), 64));
      TRY(checkLabel("a host", change.getHost()));
      TRY(checkLabel("a class", change.getDeviceClass()));
      if (m.isConfigSet()) TRY(checkConfigSet(change));
      needsSession = false;
      break;
    }
    case Mutation::EXPIRY_SET:
    case Mutation::EXPIRY_UNSET:
      TRY(only(role, Role::ADMIN, "administrators"));
      (void)(m.isExpirySet() ? m.getExpirySet().getDir() : m.getExpiryUnset().getDir());
      needsSession = false;
      break;
    case Mutation::WORM_SET:
    case Mutation::WORM_SEAL:
    case Mutation::WORM_RELEASE:
      TRY(only(role, Role::ADMIN, "administrators"));
      (void)changedBy(m);
      needsSession = false;
      break;
    case Mutation::TRASH_RESTORE:
      TRY(checkName(m.getTrashRestore().getName()));
      (void)m.getTrashRestore().getGroups();
      break;
    case Mutation::TRASH_PURGE:
      if (m.getTrashPurge().getIds().size() > kMaxPurgedAtOnce)
        return fail(Errc::kTooBig, "too many entries are purged at once");
      break;
    case Mutation::QUOTA_SET:
    case Mutation::QUOTA_REMOVE:
      TRY(only(role, Role::ADMIN, "administrators"));
      (void)(m.isQuotaSet() ? m.getQuotaSet().getOwner() : m.getQuotaRemove().getOwner());
      needsSession = false;
      break;
    case Mutation::POOL_CREATE:
      TRY(only(role, Role::ADMIN, "administrators"));
      TRY(checkPool(m.getPoolCreate()));
      needsSession = false;
      break;
    case Mutation::OSD_STATE:
    case Mutation::OSD_DEVICES:
    case Mutation::HISTORY_ADD:
    case Mutation::OSD_PROGRESS:
    case Mutation::OSDS_LOST:
    case Mutation::SESSION_END:
    case Mutation::RELEASE_ORPHAN:
    case Mutation::PURGE:
    case Mutation::GARBAGE_DONE:
    case Mutation::CHUNKS_LEAKED:
    case Mutation::SNAPSHOT_PURGE:
    case Mutation::SNAPSHOT_REVIVED:
    case Mutation::FILL_PARENTS:
    case Mutation::QUOTA_RECOUNT:
    case Mutation::TRASH_EXPIRE:
    case Mutation::EXPIRY_TICK:
    case Mutation::EXPIRY_USED:
    case Mutation::WORM_REQUEUE:
    case Mutation::BOOTSTRAP:
    case Mutation::TIER:
    case Mutation::STARTED:
    case Mutation::MAP_LOST:
    case Mutation::NEW_TIMELINE:
    case Mutation::MAP_FOUND:
      return onlyLeader();
    default:
      return fail(Errc::kNotSupported, "this metadata server does not know that change");
  }
  if (needsSession && request.getSession() == 0)
    return fail(Errc::kInvalid, "this change needs a session");
  if (request.getSeq() != 0 && request.getSession() == 0)
    return fail(Errc::kInvalid, "a numbered change needs a session");
  if (request.getAckedBelow() > request.getSeq() && request.getSeq() != 0)
    return fail(Errc::kInvalid, "the change's number is below the acknowledged number");
  if (request.getAnswered().size() > kMaxAnsweredRanges)
    return fail(Errc::kTooBig, "too many ranges of answers are acknowledged at once");
  return {};
}

bool fitsBatch(Mutation::Reader m) {
  if (m.isMake()) return !m.getMake().getUnnamed();
  if (m.isRename()) return (m.getRename().getFlags() & ~uint32_t{RENAME_NOREPLACE}) == 0;
  if (m.isSetattr()) return !m.getSetattr().getSetSize();
  return m.isLink() || m.isRemove();
}

Result<void> admitBatch(MdsRequest::Reader request, Role role) {
  if (request.getSession() == 0 || request.getSeq() == 0 ||
      request.getSeq() > UINT64_MAX - kMaxBatchChanges ||
      request.getAckedBelow() > request.getSeq())
    return fail(Errc::kInvalid, "a batch needs a session and an unacknowledged number");
  if (request.getBatch().size() > kMaxBatchChanges ||
      request.getAnswered().size() > kMaxAnsweredRanges ||
      request.totalSize().wordCount * sizeof(capnp::word) > kMaxCommandBytes)
    return fail(Errc::kTooBig, "the batch is too large");
  for (auto change : request.getBatch()) {
    if (!change.isMutate() || !fitsBatch(change.getMutate()) ||
        change.getBatched().getTimeNs() == 0)
      return fail(Errc::kInvalid, "a batch cannot hold this kind of request");
    TRY(admit(change, role));
  }
  return {};
}

}  // namespace

Result<void> admit(MdsRequest::Reader request, Role role) {
  if (request.hasCaller()) TRY(checkCaller(request.getCaller()));
  switch (request.which()) {
    case MdsRequest::MUTATE:
      return admitMutation(request, role);
    case MdsRequest::BATCH:
      return admitBatch(request, role);
    case MdsRequest::DELEGATE:
      if (request.getDelegate().size() > kMaxDelegatedAtOnce)
        return fail(Errc::kTooBig, "too many inodes at once");
      return {};
    case MdsRequest::LOOKUP:
      if (request.getLookup().getName().size() > kMaxNameBytes)
        return fail(Errc::kNameTooLong, "a name has at most 255 bytes");
      return {};
    case MdsRequest::GETXATTR:
      return checkXattrName(request.getGetxattr());
    case MdsRequest::CHUNKS:
      return checkChunks(request.getChunks());
    case MdsRequest::RESOLVE:
      if (request.getResolve().size() > kMaxPathBytes)
        return fail(Errc::kNameTooLong, "a path has at most 4096 bytes");
      return {};
    case MdsRequest::LOCK:
    case MdsRequest::LOCK_TEST: {
      if (request.getSession() == 0) return fail(Errc::kInvalid, "this request needs a session");
      if (request.isLockTest()) return checkLock(request.getLockTest(), false);
      return checkLock(request.getLock().getLock(), !request.getLock().getWait());
    }
    case MdsRequest::RECLAIM:
      if (request.getSession() == 0) return fail(Errc::kInvalid, "this request needs a session");
      for (auto lock : request.getReclaim().getLocks()) TRY(checkLock(lock, false));
      if (request.getReclaim().getSerial() >= kSerialsEnd)
        return fail(Errc::kInvalid, "the lease serial is out of range");
      return {};
    case MdsRequest::KEEPALIVE:
      for (auto osd : request.getKeepalive().getUnreached()) (void)osd.getReason().cStr();
      [[fallthrough]];
    case MdsRequest::OPEN:
    case MdsRequest::RELEASE:
    case MdsRequest::SESSION_CLOSE:
    case MdsRequest::LEASE:
    case MdsRequest::LEASE_RETURN:
    case MdsRequest::LOCK_CANCEL:
    case MdsRequest::LOCK_PROBED:
    case MdsRequest::QUOTA_RESERVE:
    case MdsRequest::QUOTA_RETURN:
      if (request.getSession() == 0) return fail(Errc::kInvalid, "this request needs a session");
      return {};
    case MdsRequest::HEARTBEAT:
      return only(role, Role::OSD, "OSDs");
    case MdsRequest::REACH:
      TRY(checkLabel("an OSD's address", request.getReach().getAddr()));
      return only(role, Role::OSD, "OSDs");
    case MdsRequest::PLAN:
      TRY(checkPlan(request.getPlan()));
      return only(role, Role::ADMIN, "administrators");
    case MdsRequest::OWNER_QUOTAS:
      if (request.getOwnerQuotas().hasOnly()) return {};  // a mount asks for one of its users
      [[fallthrough]];
    case MdsRequest::TIER:
    case MdsRequest::QUOTAS:
    case MdsRequest::CONFIG:
    case MdsRequest::DISKS:
    case MdsRequest::HISTORY:
    case MdsRequest::ALERTS:
    case MdsRequest::LOAD:
    case MdsRequest::EXPIRY_RULES:
    case MdsRequest::EXPIRY_LIST:
    case MdsRequest::READ_ONLY_DIRS:
    case MdsRequest::WORM_DIRS:
    case MdsRequest::SETTINGS_OF:
    case MdsRequest::TRASH_BINS:
    case MdsRequest::SNAPSHOTS:
    case MdsRequest::SNAPSHOT_SCHEDULES:
    case MdsRequest::SNAPSHOT_CHUNKS:
    case MdsRequest::SNAPSHOT_CHANGES:
    case MdsRequest::SNAPSHOTS_OF:
    case MdsRequest::AUDIT:
    case MdsRequest::FILES_IN_USE:
    case MdsRequest::BLOCKERS:
      return only(role, Role::ADMIN, "administrators");
    case MdsRequest::CHUNK_LIST:
      (void)request.getChunkList().getIno();
      return only(role, Role::ADMIN, "administrators");
    case MdsRequest::REMOVE_LEAKED:
      if (request.getRemoveLeaked().size() > kMaxLeaked)
        return fail(Errc::kTooBig, "too many leaked chunks at once");
      return only(role, Role::ADMIN, "administrators");
    case MdsRequest::DUMP:
      TRY(checkLabel("a dump's name", request.getDump().getName()));
      return only(role, Role::ADMIN, "administrators");
    default:
      return {};
  }
}

}  // namespace cairn::mds
