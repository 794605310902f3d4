#include "mds/expiry/ops.h"
#include "mds/ops/ops.h"
#include "mds/tiering/ops.h"
#include "mds/users/changes.h"
#include "mds/worm/ops.h"

namespace cairn::mds::ops {

Result<void> dispatch(OpContext& ctx) {
  auto m = ctx.command().getMutation();
  using Kind = schema::Mutation::Which;
  if (!ctx.state().bootstrapped() && m.which() != Kind::BOOTSTRAP)
    return fail(Errc::kUnavailable, "the cluster is not set up yet");
  // The request may have waited for a lease or for the log while its key was revoked.
  const ClientKeys& keys = ctx.cluster().map.keys;
  const KeyId id{ctx.command().getKey()};
  TRY(keys.checkValid(id));
  if (const ClientKey* key = keys.find(id); key != nullptr && key->isOfUser())
    TRY(checkChangeBy(key->user, ctx));
  switch (m.which()) {
    case Kind::MAKE:
      return make(ctx, m.getMake());
    case Kind::LINK:
      return link(ctx, m.getLink());
    case Kind::REMOVE:
      return remove(ctx, m.getRemove());
    case Kind::RENAME:
      return rename(ctx, m.getRename());
    case Kind::SETATTR:
      return setattr(ctx, m.getSetattr());
    case Kind::PROTECT:
      return protect(ctx, m.getProtect());
    case Kind::SETXATTR:
      return setxattr(ctx, m.getSetxattr());
    case Kind::REMOVEXATTR:
      return removeXattr(ctx, m.getRemovexattr());
    case Kind::ALLOC_CHUNKS:
      return allocChunks(ctx, m.getAllocChunks());
    case Kind::COMMIT_WRITE:
      return commitWrite(ctx, m.getCommitWrite());
    case Kind::TAIL_CLEANED:
      return tailCleaned(ctx, m.getTailCleaned());
    case Kind::TAIL_DOUBTED:
      return tailDoubted(ctx, m.getTailDoubted());
    case Kind::SET_LAYOUT:
      return setLayout(ctx, m.getSetLayout());
    case Kind::SESSION_OPEN:
      return sessionOpen(ctx, m.getSessionOpen());
    case Kind::SESSION_END:
      return sessionEnd(ctx, m.getSessionEnd());
    case Kind::RESERVE_INODES:
      return reserveInodes(ctx, m.getReserveInodes());
    case Kind::RELEASE_ORPHAN:
      return releaseOrphan(ctx, m.getReleaseOrphan());
    case Kind::PURGE:
      return purge(ctx, m.getPurge());
    case Kind::GARBAGE_DONE:
      return garbageDone(ctx, m.getGarbageDone());
    case Kind::OSD_REGISTER:
      return osdRegister(ctx, m.getOsdRegister());
    case Kind::OSD_DEVICES:
      return osdDevices(ctx, m.getOsdDevices());
    case Kind::OSD_PROGRESS:
      return osdProgress(ctx, m.getOsdProgress());
    case Kind::OSD_STATE:
      return osdState(ctx, m.getOsdState());
    case Kind::POOL_CREATE:
      return poolCreate(ctx, m.getPoolCreate());
    case Kind::BOOTSTRAP:
      return bootstrap(ctx, m.getBootstrap());
    case Kind::REMOVE_CHUNKS:
      return removeChunks(ctx, m.getRemoveChunks());
    case Kind::ACCESSED:
      return accessed(ctx, m.getAccessed());
    case Kind::GROUP_REPORT:
      return groupReport(ctx, m.getGroupReport());
    case Kind::OSDS_LOST:
      return osdsLost(ctx, m.getOsdsLost());
    case Kind::OSD_MAINTENANCE:
      return osdMaintenance(ctx, m.getOsdMaintenance());
    case Kind::CLIENT_EVICT:
      return clientEvict(ctx, SessionId(m.getClientEvict()));
    case Kind::OSD_SET:
      return osdSet(ctx, m.getOsdSet());
    case Kind::OSD_REMOVE:
      return osdRemove(ctx, m.getOsdRemove());
    case Kind::POOL_SET:
      return poolSet(ctx, m.getPoolSet());
    case Kind::POOL_REMOVE:
      return poolRemove(ctx, m.getPoolRemove());
    case Kind::REBALANCE_PAUSE:
      return rebalancePause(ctx, m.getRebalancePause());
    case Kind::CHUNKS_LEAKED:
      return chunksLeaked(ctx, m.getChunksLeaked());
    case Kind::TIER:
      return tier(ctx, m.getTier().getAs<schema::TierCommand>());
    case Kind::STARTED:
      return started(ctx);
    case Kind::MAP_LOST:
      return mapLost(ctx);
    case Kind::NEW_TIMELINE:
      return newTimeline(ctx);
    case Kind::MAP_FOUND:
      return mapFound(ctx, m.getMapFound());
    case Kind::SNAPSHOT_CREATE:
      return snapshotCreate(ctx, m.getSnapshotCreate());
    case Kind::SNAPSHOT_REMOVE:
      return snapshotRemove(ctx, m.getSnapshotRemove());
    case Kind::SNAPSHOT_LOCK:
      return snapshotLock(ctx, m.getSnapshotLock());
    case Kind::SNAPSHOT_UNLOCK:
      return snapshotUnlock(ctx, m.getSnapshotUnlock());
    case Kind::SNAPSHOT_SCHEDULE:
      return snapshotSchedule(ctx, m.getSnapshotSchedule());
    case Kind::FILL_PARENTS:
      return fillParents(ctx, m.getFillParents());
    case Kind::SNAPSHOT_REVIVED:
      return snapshotRevived(ctx, m.getSnapshotRevived());
    case Kind::SNAPSHOT_PURGE:
      return snapshotPurge(ctx, m.getSnapshotPurge());
    case Kind::QUOTA_SET:
      return quotaSet(ctx, m.getQuotaSet());
    case Kind::QUOTA_REMOVE:
      return quotaRemove(ctx, m.getQuotaRemove());
    case Kind::QUOTA_RECOUNT:
      ctx.quotas().resume();
      return ctx.owners().countMore();
    case Kind::HISTORY_ADD:
      return historyAdd(ctx, m.getHistoryAdd());
    case Kind::CONFIG_SET:
      return configSet(ctx, m.getConfigSet());
    case Kind::CONFIG_UNSET:
      return configUnset(ctx, m.getConfigUnset());
    case Kind::EXPIRY_SET:
      return expirySet(ctx, m.getExpirySet());
    case Kind::EXPIRY_UNSET:
      return expiryUnset(ctx, m.getExpiryUnset());
    case Kind::EXPIRY_TICK:
      return expiryTick(ctx, m.getExpiryTick());
    case Kind::EXPIRY_USED:
      return expiryUsed(ctx, m.getExpiryUsed());
    case Kind::WORM_SET:
      return wormSet(ctx, m.getWormSet());
    case Kind::WORM_SEAL:
      return wormSeal(ctx, m.getWormSeal());
    case Kind::WORM_RELEASE:
      return wormRelease(ctx, m.getWormRelease());
    case Kind::WORM_REQUEUE:
      return wormRequeue(ctx, m.getWormRequeue());
    case Kind::READONLY_SET:
      return readOnlySet(ctx, m.getReadonlySet());
    case Kind::READONLY_UNSET:
      return readOnlyUnset(ctx, m.getReadonlyUnset());
    case Kind::TRASH_SET:
      return trashSet(ctx, m.getTrashSet());
    case Kind::TRASH_RESTORE:
      return trashRestore(ctx, m.getTrashRestore());
    case Kind::TRASH_PURGE:
      return trashPurge(ctx, m.getTrashPurge());
    case Kind::TRASH_EXPIRE:
      return trashExpire(ctx, m.getTrashExpire());
    case Kind::KEY_CREATE:
      return keyCreate(ctx, m.getKeyCreate());
    case Kind::KEY_SET:
      return keySet(ctx, m.getKeySet());
    case Kind::KEY_REVOKE:
      return keyRevoke(ctx, m.getKeyRevoke());
    case Kind::AUDIT:
      return ctx.state().trail.apply(m.getAudit(), ctx.timeNs());
  }
  // A newer program wrote it. All members of this version return this error, and the log continues.
  return fail(Errc::kNotSupported, "this MDS does not know that kind of mutation");
}

}  // namespace cairn::mds::ops
