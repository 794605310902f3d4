// The usage and the limits of one quota, as the MDS reports them (cairn-quota(7)).
//
// Tools pass this structure to a mount (client/fuse/control.h), so its layout must not change.
#pragma once

#include <cstdint>

#include "common/base/ids.h"
#include "common/base/result.h"
#include "common/reactor/task.h"
#include "common/schema/quota_owner.h"

namespace cairn::client {

struct QuotaUsage {
  struct Meter {
    uint64_t used = 0, soft = 0, hard = 0;  // a limit of 0: none
    int64_t graceEndsNs = 0;                // 0 unless `used` is above the soft limit
  };

  QuotaOwner owner;  // the user or group; has no meaning for a directory's quota
  Meter bytes = {}, inodes = {};
  int64_t clockNs = 0;  // the time of day at the MDS
  uint32_t graceSec = 0;
  uint16_t ownLimits = 0;  // 0 if the owner has the default limits
  uint16_t counting = 0;   // 1 during a recount, when `used` may be out of date

  static QuotaUsage read(schema::QuotaReport::Reader report,
                         schema::QuotaReport::Entry::Reader entry);
};
static_assert(sizeof(QuotaUsage) == 88);

class Filesystem;

// The bytes that files of this user and group can still take in `dir`: the free space of statfs(),
// capped by the quotas of these owners. A soft limit counts like a hard one.
Task<Result<uint64_t>> bytesLeftFor(Filesystem& fs, InodeId dir, uint32_t uid, uint32_t gid);

}  // namespace cairn::client
