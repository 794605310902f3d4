// The first command after each MDS start. Advances chunk ids, session ids and the map epoch to
// values derived from the clock.
//
// Reason: the database may be an old copy. OSDs then have chunks and maps, and mounts have
// sessions, with later ids that this database does not know. No id is allocated twice as long as a
// cluster uses fewer than 2^20 chunks, 2^16 sessions and one epoch per second on average.
//
// A start with a future date leaves the counters ahead of the clock, so later starts skip nothing.
// An old copy of such a database skips to the clock plus a whole number of *laps*. Two restores of
// one dump then still get different ids, because their clocks differ.
//
// Skipped chunk ids are recorded (State::foreignChunks). A chunk with such an id was stored after
// the copy was made, and is never treated as leaked.
//
// Errors: none.
#include "mds/ops/started.h"

#include <algorithm>
#include <iterator>

#include "mds/ops/ops.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {
namespace {

constexpr int64_t kYear2020Ns = 1'577'836'800'000'000'000;
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr unsigned kChunkBits = 20, kSessionBits = 16;
constexpr int64_t kLapSec = 1 << 25;  // 388 days
// More ids than a cluster uses while its counters are ahead of the clock: 9 * 10^10 chunks.
constexpr int64_t kMarginSec = 24 * 3600;
// OSDs use the bits of a chunk id from 56 up. Half of the ids below that are never skipped.
constexpr int64_t kLastSec = int64_t{1} << (55 - kChunkBits);

// Negative before 2020.
int64_t clockSec(const OpContext& ctx) {
  return (ctx.timeNs() - kYear2020Ns) / kSecondNs;
}

Result<void> skipIdsTo(OpContext& ctx, int64_t sec) {
  const auto to = static_cast<uint64_t>(std::clamp<int64_t>(sec, 0, kLastSec));
  uint64_t& session = ctx.counters().nextSession;
  session = std::max(session, to << kSessionBits);
  return skipChunks(ctx, to << kChunkBits);
}

}  // namespace

Result<void> skipChunks(OpContext& ctx, uint64_t to) {
  uint64_t& next = ctx.counters().nextChunk;
  if (to <= next) return {};
  uint64_t from = next;
  auto foreign = ctx.state().foreignChunks();
  TRY(foreign);
  // Merge with the previous range if no id was allocated since.
  if (!foreign->empty() && std::prev(foreign->intervals().end())->second == next)
    from = std::prev(foreign->intervals().end())->first;
  ctx.state().putForeignChunks(from, to);
  next = to;
  return {};
}

Result<void> skipIdsAheadOfClock(OpContext& ctx) {
  const int64_t now = clockSec(ctx);
  const auto used = static_cast<int64_t>(
      std::max(ctx.counters().nextChunk >> kChunkBits, ctx.counters().nextSession >> kSessionBits));
  if (used <= now) return {};
  const int64_t laps = (used + kMarginSec - now) / kLapSec + 1;
  return skipIdsTo(ctx, now + laps * kLapSec);
}

// The epoch shows how far a start has skipped, and the fence how far a restore has.
Result<void> skipIdsOf(OpContext& ctx, const ClusterMap& found) {
  const auto used = static_cast<int64_t>(std::min<uint64_t>(
      std::max(found.epoch.value, found.fence.below.value >> kSessionBits), kLastSec));
  if (used <= static_cast<int64_t>(ctx.counters().nextSession >> kSessionBits) &&
      used <= clockSec(ctx))
    return {};
  return skipIdsTo(ctx, used + kMarginSec);
}

Result<void> started(OpContext& ctx) {
  const int64_t now = clockSec(ctx);
  if (ctx.cluster().mapLost) TRY(skipIdsAheadOfClock(ctx));
  TRY(skipIdsTo(ctx, now));
  ctx.state().markDentriesEnd();

  MapEpoch& epoch = ctx.changeCluster().map.epoch;
  epoch.value = std::max(epoch.value + 1, static_cast<uint64_t>(std::max<int64_t>(now, 0)));
  return {};
}

}  // namespace cairn::mds::ops
