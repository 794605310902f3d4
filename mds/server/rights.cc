// No switch here has a default, so a new request does not compile until it has a role.
#include "mds/server/rights.h"

#include "common/audit/record.h"
#include "common/schema/tiering.capnp.h"
#include "mds/state/versions.h"

namespace cairn::mds {
namespace {

KeyRole roleForAccess(bool writes) {
  return writes ? KeyRole::MOUNT : KeyRole::READ_ONLY;
}

KeyRole roleForAudit(schema::AuditChange::Reader change) {
  using Kind = schema::AuditChange::Which;
  switch (change.which()) {
    case Kind::READ:
      return KeyRole::READ_ONLY;
    case Kind::UNLINKED:
      return KeyRole::MOUNT;
    case Kind::WATCH:
      return KeyRole::ADMIN;
    case Kind::START:
    case Kind::SEAL:
    case Kind::ARCHIVED:
    case Kind::FILL_NAMES:
      break;
  }
  return KeyRole::CLUSTER;
}

KeyRole roleForTiering(schema::TierRequest::Reader request) {
  using Kind = schema::TierRequest::Which;
  switch (request.which()) {
    case Kind::POLICIES:
    case Kind::INHERITED:
    case Kind::LIST:
      return KeyRole::READ_ONLY;
    case Kind::STATE:
      return request.getState().hasReport() ? KeyRole::ADMIN : KeyRole::READ_ONLY;
    case Kind::SET:
    case Kind::PAUSE:
    case Kind::BEGIN_MOVE:
    case Kind::RENEW_MOVE:
    case Kind::FINISH_MOVE:
    case Kind::DROP_MOVE:
    case Kind::USERS:
    case Kind::REPLACE_POOL:
    case Kind::PATH:
      return KeyRole::ADMIN;
  }
  return KeyRole::CLUSTER;
}

KeyRole roleForMutation(schema::Mutation::Reader m) {
  using Kind = schema::Mutation::Which;
  switch (m.which()) {
    case Kind::SESSION_OPEN:
      return KeyRole::READ_ONLY;
    case Kind::AUDIT:
      return roleForAudit(m.getAudit());
    case Kind::REMOVE:
      // rmdir in `.snap` removes a snapshot.
      return viewOf(InodeId{m.getRemove().getParent()}) == kListView ? KeyRole::ADMIN
                                                                     : KeyRole::MOUNT;
    case Kind::MAKE:
    case Kind::LINK:
    case Kind::RENAME:
    case Kind::SETATTR:
    case Kind::PROTECT:
    case Kind::SETXATTR:
    case Kind::REMOVEXATTR:
    case Kind::ALLOC_CHUNKS:
    case Kind::REMOVE_CHUNKS:
    case Kind::COMMIT_WRITE:
    case Kind::TAIL_CLEANED:
    case Kind::SET_LAYOUT:
    case Kind::ACCESSED:
    case Kind::RESERVE_INODES:
    case Kind::TRASH_RESTORE:
    case Kind::TRASH_PURGE:
      return KeyRole::MOUNT;
    case Kind::OSD_SET:
    case Kind::OSD_MAINTENANCE:
    case Kind::CLIENT_EVICT:
    case Kind::OSD_REMOVE:
    case Kind::POOL_CREATE:
    case Kind::POOL_SET:
    case Kind::POOL_REMOVE:
    case Kind::REBALANCE_PAUSE:
    case Kind::TAIL_DOUBTED:
    case Kind::SNAPSHOT_CREATE:
    case Kind::SNAPSHOT_REMOVE:
    case Kind::SNAPSHOT_LOCK:
    case Kind::SNAPSHOT_SCHEDULE:
    case Kind::QUOTA_SET:
    case Kind::QUOTA_REMOVE:
    case Kind::READONLY_SET:
    case Kind::READONLY_UNSET:
    case Kind::WORM_SET:
    case Kind::WORM_SEAL:
    case Kind::TRASH_SET:
    case Kind::CONFIG_SET:
    case Kind::CONFIG_UNSET:
    case Kind::EXPIRY_SET:
    case Kind::EXPIRY_UNSET:
    case Kind::KEY_REVOKE:
      return KeyRole::ADMIN;
    case Kind::KEY_SET:
    case Kind::KEY_CREATE:
    case Kind::SNAPSHOT_UNLOCK:
    case Kind::WORM_RELEASE:
    case Kind::WORM_REQUEUE:
    case Kind::OSD_REGISTER:
    case Kind::GROUP_REPORT:
    case Kind::OSD_STATE:
    case Kind::OSD_DEVICES:
    case Kind::HISTORY_ADD:
    case Kind::OSD_PROGRESS:
    case Kind::OSDS_LOST:
    case Kind::SESSION_END:
    case Kind::RELEASE_ORPHAN:
    case Kind::PURGE:
    case Kind::GARBAGE_DONE:
    case Kind::CHUNKS_LEAKED:
    case Kind::SNAPSHOT_PURGE:
    case Kind::SNAPSHOT_REVIVED:
    case Kind::FILL_PARENTS:
    case Kind::QUOTA_RECOUNT:
    case Kind::TRASH_EXPIRE:
    case Kind::EXPIRY_TICK:
    case Kind::EXPIRY_USED:
    case Kind::BOOTSTRAP:
    case Kind::TIER:
    case Kind::STARTED:
    case Kind::MAP_LOST:
    case Kind::NEW_TIMELINE:
    case Kind::MAP_FOUND:
      break;
  }
  return KeyRole::CLUSTER;
}

// A search with other conditions would reveal the fields that reducedForWatchers() removes.
bool isOfWatcher(schema::MdsRequest::Reader request) {
  if (request.isFilesInUse()) return request.getFilesInUse().getWatching();
  if (!request.isAudit() || !request.getAudit().isSearch()) return false;
  const auto s = request.getAudit().getSearch();
  for (auto op : s.getOps())
    if (op != "unmount") return false;
  return s.getWatching() && !s.hasPath() && !s.hasHost() && s.getIno() == 0 &&
         s.getUid() == audit::kUnknownId;
}

}  // namespace

KeyRole roleNeeded(schema::MdsRequest::Reader request) {
  using Kind = schema::MdsRequest::Which;
  switch (request.which()) {
    case Kind::MUTATE:
      return roleForMutation(request.getMutate());
    case Kind::TIER:
      return roleForTiering(request.getTier().getAs<schema::TierRequest>());
    case Kind::GROUP:
      return roleNeeded(request.getGroup().getAs<schema::GroupRequest>());
    case Kind::OPEN:
      return roleForAccess(request.getOpen().getWrite());
    case Kind::LEASE:
      return roleForAccess(request.getLease().getWrite());
    case Kind::RECLAIM:
      return roleForAccess(request.getReclaim().getWrite().size() != 0);
    case Kind::MAP:
    case Kind::STATUS:
    case Kind::CONFIG:
    case Kind::DISKS:
    case Kind::HISTORY:
    case Kind::ALERTS:
      return KeyRole::MONITOR;
    case Kind::LOOKUP:
    case Kind::RESOLVE:
    case Kind::GETATTR:
    case Kind::READDIR:
    case Kind::READLINK:
    case Kind::GETXATTR:
    case Kind::TOTALS:
    case Kind::LISTXATTR:
    case Kind::CHUNKS:
    case Kind::RELEASE:
    case Kind::LEASE_RETURN:
    case Kind::LOCK:
    case Kind::LOCK_TEST:
    case Kind::LOCK_CANCEL:
    case Kind::LOCK_PROBED:
    case Kind::KEEPALIVE:
    case Kind::SESSION_CLOSE:
    case Kind::STATFS:
    case Kind::BLOCKERS:
    case Kind::SNAPSHOTS:
    case Kind::SNAPSHOTS_OF:
    case Kind::SNAPSHOT_SCHEDULES:
    case Kind::SNAPSHOT_CHUNKS:
    case Kind::SNAPSHOT_CHANGES:
    case Kind::QUOTAS:
    case Kind::OWNER_QUOTAS:
    case Kind::TRASH_LIST:
    case Kind::READ_ONLY_DIRS:
    case Kind::WORM_DIRS:
    case Kind::TRASH_BINS:
    case Kind::EXPIRY_RULES:
    case Kind::EXPIRY_LIST:
      return KeyRole::READ_ONLY;
    case Kind::DELEGATE:
    case Kind::BATCH:
    case Kind::QUOTA_RESERVE:
    case Kind::QUOTA_RETURN:
      return KeyRole::MOUNT;
    case Kind::LOAD:
    case Kind::PLAN:
    case Kind::SETTINGS_OF:
    case Kind::CHUNK_LIST:
    case Kind::FILES_IN_USE:
    case Kind::REMOVE_LEAKED:
    case Kind::DUMP:
    case Kind::AUDIT:
      return KeyRole::ADMIN;
    case Kind::HEARTBEAT:
    case Kind::REACH:
      break;
  }
  return KeyRole::CLUSTER;
}

KeyRole roleNeeded(schema::GroupRequest::Reader request) {
  using Kind = schema::GroupRequest::Which;
  switch (request.which()) {
    case Kind::VIEW:
      return KeyRole::MONITOR;
    case Kind::REMOVE:
      return KeyRole::ADMIN;
    case Kind::JOIN:
    case Kind::ORDER:
      break;
  }
  return KeyRole::CLUSTER;
}

Result<void> checkRights(const Credential& key, schema::MdsRequest::Reader request,
                         KeyRole watchRole) {
  return key.checkRole(isOfWatcher(request) ? watchRole : roleNeeded(request));
}

}  // namespace cairn::mds
