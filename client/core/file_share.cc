// Writing a file at the same time as other mounts (common/schema/LEASES.md, "Shared leases").
//
// Under a shared lease, this mount knows neither the data nor the times of the file, and size() is
// only a lower bound. Each operation other than a write asks the MDS, which then recalls the shared
// leases of all mounts.
#include <fcntl.h>

#include "client/core/page_request.h"

namespace cairn::client {

bool File::mayShare(int flags, const Writing& how) const {
  // A process can store into a page before dropWritten() removes it. The lease cannot be returned
  // until that page is written back.
  if (how.fromMapping) return shared();
  return core_.options.parallelWrites && (flags & O_APPEND) == 0 && !how.lock;
}

// Two mounts must not both replace a frozen chunk, or one's writes would be lost. No snapshot of
// the file is taken while the lease is held, so the check need not be repeated at the flush.
Task<Result<LeaseTable::Use>> File::enterShared(uint64_t from, uint64_t to, Urgency urgency,
                                                PageRequest* request) {
  {
    auto use = co_await enter(LeaseMode::kShared, urgency, request);
    if (!use || !shared()) co_return use;
    const bool extends = to > size() && urgency != Urgency::kFromMapping;
    bool enough = (mayExtend_ || !extends) && !protection().any();
    for (uint32_t index = chunkOf(from); enough && index <= chunkOf(to - 1); ++index) {
      const auto chunk = co_await chunks_.find(index);
      CO_TRY(chunk);
      enough = !*chunk || !(*chunk)->frozen;
    }
    if (enough && !use->lost()) co_return use;
  }
  co_return co_await enter(LeaseMode::kWrite, urgency, request);
}

}  // namespace cairn::client
