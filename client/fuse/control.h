// Commands that tools send to a mount.
#pragma once

#include <sys/ioctl.h>

#include "client/core/filesystem.h"
#include "client/core/quota_usage.h"
#include "client/core/rate_limits.h"
#include "client/core/trash.h"
#include "client/disk_cache/stats.h"
#include "client/fuse/replay_plan.h"
#include "client/fuse/trace_record.h"

namespace cairn::client {

// An ioctl(2) on any file or directory. Makes everything written through the mount durable.
// Errors: ENOTTY if the mount runs an older version of Cairn, or is not a Cairn mount.
constexpr unsigned kSyncMount = _IO(0xCA, 1);

// An ioctl(2) on a directory: Trash::list(). Errors: ENOTTY as above.
constexpr unsigned kListTrash = _IOWR(0xCA, 2, TrashPage);
// Likewise, Trash::loss().
constexpr unsigned kTrashLoss = _IOR(0xCA, 13, TrashLoss);

// An ioctl(2) on any file or directory: Filesystem::ownerUsage(). QuotaUsage::owner names a user or
// a group. The caller must be that user, a member of that group, or root. Errors: EPERM for any
// other caller; ENOTTY as above.
constexpr unsigned kOwnerUsage = _IOWR(0xCA, 3, QuotaUsage);
// Like kOwnerUsage, but an ioctl(2) on a directory, for the quotas that a directory sets.
struct ScopeUsage {
  QuotaUsage usage;
  InodeId scope = {};  // the directory that sets the quota
};
constexpr unsigned kScopeUsage = _IOWR(0xCA, 12, ScopeUsage);

// An ioctl(2) on any file or directory: Filesystem::diskCacheStats().
// It first waits until the cache is open. That can take minutes, and no signal ends the wait.
// Errors: EAGAIN after a second of that wait, so that the caller can be stopped; ENOTTY as above.
constexpr unsigned kDiskCacheStats = _IOR(0xCA, 4, DiskCacheStats);

// Names for setxattr(2) on a directory: Trash::restore() and Trash::purge(). The value is the
// request, and no attribute is stored. These commands use setxattr(2) so that a read-only bind
// mount blocks them. Such a mount would let an ioctl through.
constexpr const char* kRestoreFromTrash = "system.cairn.trash.restore";
constexpr const char* kPurgeFromTrash = "system.cairn.trash.purge";

// An ioctl(2) on any file or directory: Tracers::add(). Errors: EPERM unless the caller is root or
// the user who runs the mount; EBUSY if there are too many tracers; ENOTTY as above.
constexpr unsigned kOpenTrace = _IOR(0xCA, 5, TracePipe);

// An ioctl(2) on any file or directory: Throttle::stats(). Errors: ENOTTY as above.
constexpr unsigned kThrottleStats = _IOR(0xCA, 6, ThrottleStats);
// Likewise, Throttle::moreStats().
constexpr unsigned kMoreThrottleStats = _IOR(0xCA, 10, MoreThrottleStats);

// An ioctl(2) on any file or directory: Filesystem::loss(). Errors: ENOTTY as above.
constexpr unsigned kLoss = _IOR(0xCA, 14, Loss);

// An ioctl(2) on any file or directory: Throttle::set(). A limit that is kKeepLimit stays as it is.
// Errors: EPERM unless the caller is root or the user of the mount's process; EINVAL if a limit is
// out of bounds; ENOTTY as above.
constexpr unsigned kSetLimits = _IOW(0xCA, 7, RateLimits);
constexpr uint64_t kKeepLimit = UINT64_MAX;

// An ioctl(2) on any file or directory: Filesystem::awaitDiskCache(). Errors: ENOTTY as above.
constexpr unsigned kAwaitDiskCache = _IO(0xCA, 8);

// An ioctl(2) on any file or directory. It replaces the mount's running program; see
// FuseEdge::reload(). On success, the new program sends the answer.
// Errors: EPERM unless the caller is root or the user of the mount's process; ENOTTY as above.
struct ReloadAnswer {
  uint32_t pausedMs = 0;
  char version[124] = {};   // of the new program
  char refusal[1024] = {};  // empty if the mount was reloaded
};
constexpr unsigned kReload = _IOR(0xCA, 9, ReloadAnswer);

// An ioctl(2) on a directory: Replays::prepare() for the calling thread. Errors: EPERM unless the
// caller is root or the user of the mount's process; EPERM from another PID namespace;
// EBUSY during a reload; ENOTTY as above.
constexpr unsigned kReplay = _IOWR(0xCA, 11, ReplayPlan);

}  // namespace cairn::client
