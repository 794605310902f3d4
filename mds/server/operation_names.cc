// The names of requests in metrics and logs.
#include "mds/server/admission.h"

namespace cairn::mds {
namespace {

using schema::MdsRequest;
using schema::Mutation;

std::string_view mutationName(Mutation::Which which) {
  switch (which) {
    case Mutation::MAKE:
      return "make";
    case Mutation::LINK:
      return "link";
    case Mutation::REMOVE:
      return "remove";
    case Mutation::RENAME:
      return "rename";
    case Mutation::SETATTR:
      return "setattr";
    case Mutation::PROTECT:
      return "protect";
    case Mutation::SETXATTR:
      return "setxattr";
    case Mutation::REMOVEXATTR:
      return "removexattr";
    case Mutation::RESERVE_INODES:
      return "reserve_inodes";
    case Mutation::ALLOC_CHUNKS:
      return "alloc_chunks";
    case Mutation::REMOVE_CHUNKS:
      return "remove_chunks";
    case Mutation::COMMIT_WRITE:
      return "commit_write";
    case Mutation::TAIL_CLEANED:
      return "tail_cleaned";
    case Mutation::TAIL_DOUBTED:
      return "tail_doubted";
    case Mutation::ACCESSED:
      return "accessed";
    case Mutation::SET_LAYOUT:
      return "set_layout";
    case Mutation::SESSION_OPEN:
      return "session_open";
    case Mutation::OSD_REGISTER:
      return "osd_register";
    case Mutation::OSD_STATE:
      return "osd_state";
    case Mutation::GROUP_REPORT:
      return "group_report";
    case Mutation::OSDS_LOST:
      return "osds_lost";
    case Mutation::OSD_MAINTENANCE:
      return "osd_maintenance";
    case Mutation::CLIENT_EVICT:
      return "client_evict";
    case Mutation::OSD_SET:
      return "osd_set";
    case Mutation::OSD_REMOVE:
      return "osd_remove";
    case Mutation::REBALANCE_PAUSE:
      return "rebalance_pause";
    case Mutation::POOL_SET:
      return "pool_set";
    case Mutation::POOL_REMOVE:
      return "pool_remove";
    case Mutation::POOL_CREATE:
      return "pool_create";
    case Mutation::SNAPSHOT_CREATE:
      return "snapshot_create";
    case Mutation::SNAPSHOT_REMOVE:
      return "snapshot_remove";
    case Mutation::SNAPSHOT_LOCK:
      return "snapshot_lock";
    case Mutation::SNAPSHOT_UNLOCK:
      return "snapshot_unlock";
    case Mutation::SNAPSHOT_SCHEDULE:
      return "snapshot_schedule";
    case Mutation::AUDIT:
      return "audit_change";
    case Mutation::QUOTA_SET:
      return "quota_set";
    case Mutation::QUOTA_REMOVE:
      return "quota_remove";
    case Mutation::TRASH_SET:
      return "trash_set";
    case Mutation::EXPIRY_SET:
      return "expiry_set";
    case Mutation::EXPIRY_UNSET:
      return "expiry_unset";
    case Mutation::TRASH_RESTORE:
      return "trash_restore";
    case Mutation::TRASH_PURGE:
      return "trash_purge";
    case Mutation::KEY_CREATE:
      return "key_create";
    case Mutation::KEY_REVOKE:
      return "key_revoke";
    default:
      return "other";
  }
}

}  // namespace

std::string_view operationName(MdsRequest::Reader request) {
  switch (request.which()) {
    case MdsRequest::MUTATE:
      return mutationName(request.getMutate().which());
    case MdsRequest::LOOKUP:
      return "lookup";
    case MdsRequest::GETATTR:
      return "getattr";
    case MdsRequest::READDIR:
      return "readdir";
    case MdsRequest::READLINK:
      return "readlink";
    case MdsRequest::GETXATTR:
      return "getxattr";
    case MdsRequest::LISTXATTR:
      return "listxattr";
    case MdsRequest::OPEN:
      return "open";
    case MdsRequest::RELEASE:
      return "release";
    case MdsRequest::CHUNKS:
      return "chunks";
    case MdsRequest::STATFS:
      return "statfs";
    case MdsRequest::MAP:
      return "map";
    case MdsRequest::KEEPALIVE:
      return "keepalive";
    case MdsRequest::HEARTBEAT:
      return "heartbeat";
    case MdsRequest::STATUS:
      return "status";
    case MdsRequest::RESOLVE:
      return "resolve";
    case MdsRequest::SESSION_CLOSE:
      return "session_close";
    case MdsRequest::RECLAIM:
      return "reclaim";
    case MdsRequest::DELEGATE:
      return "delegate";
    case MdsRequest::BATCH:
      return "batch";
    case MdsRequest::LEASE:
      return "lease";
    case MdsRequest::LEASE_RETURN:
      return "lease_return";
    case MdsRequest::LOCK:
      return "lock";
    case MdsRequest::LOCK_TEST:
      return "lock_test";
    case MdsRequest::LOCK_CANCEL:
      return "lock_cancel";
    case MdsRequest::LOCK_PROBED:
      return "lock_probed";
    case MdsRequest::CHUNK_LIST:
      return "chunk_list";
    case MdsRequest::REMOVE_LEAKED:
      return "remove_leaked";
    case MdsRequest::FILES_IN_USE:
      return "files_in_use";
    case MdsRequest::BLOCKERS:
      return "blockers";
    case MdsRequest::TIER:
      return "tier";
    case MdsRequest::DUMP:
      return "dump";
    case MdsRequest::SNAPSHOTS:
      return "snapshots";
    case MdsRequest::SNAPSHOT_SCHEDULES:
      return "snapshot_schedules";
    case MdsRequest::EXPIRY_RULES:
      return "expiry_rules";
    case MdsRequest::EXPIRY_LIST:
      return "expiry_list";
    case MdsRequest::SNAPSHOT_CHUNKS:
      return "snapshot_chunks";
    case MdsRequest::SNAPSHOT_CHANGES:
      return "snapshot_changes";
    case MdsRequest::SNAPSHOTS_OF:
      return "snapshots_of";
    case MdsRequest::REACH:
      return "reach";
    case MdsRequest::AUDIT:
      return "audit";
    case MdsRequest::QUOTAS:
    case MdsRequest::OWNER_QUOTAS:
      return "quotas";
    case MdsRequest::QUOTA_RESERVE:
      return "quota_reserve";
    case MdsRequest::QUOTA_RETURN:
      return "quota_return";
    case MdsRequest::TRASH_LIST:
      return "trash_list";
    case MdsRequest::TRASH_BINS:
      return "trash_bins";
    default:
      return "other";
  }
}

}  // namespace cairn::mds
