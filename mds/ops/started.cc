// The first command after each MDS start. Advances chunk ids, session ids and the map epoch to
// values derived from the clock.
//
// Reason: the database may be an old copy. OSDs then have chunks and maps, and mounts have
// sessions, with later ids that this database does not know. No id is allocated twice as long as a
// cluster uses fewer than 2^20 chunks, 2^16 sessions and one epoch per second on average.
//
// Skipped chunk ids are recorded (State::foreignChunks). A chunk with such an id was stored after
// the copy was made, and is never treated as leaked.
//
// Errors: none.
#include <algorithm>
#include <iterator>

#include "mds/ops/ops.h"
#include "mds/state/records.h"

namespace cairn::mds::ops {
namespace {

constexpr int64_t kYear2020Ns = 1'577'836'800'000'000'000;
constexpr int64_t kSecondNs = 1'000'000'000;
constexpr unsigned kChunkBits = 20, kSessionBits = 16;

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

}  // namespace

Result<void> started(OpContext& ctx) {
  const int64_t since = std::max<int64_t>(ctx.timeNs() - kYear2020Ns, 0);
  const auto seconds = static_cast<uint64_t>(since / kSecondNs);
  TRY(skipChunks(ctx, seconds << kChunkBits));
  ctx.state().markDentriesEnd();
  uint64_t& session = ctx.counters().nextSession;
  session = std::max(session, seconds << kSessionBits);

  MapEpoch& epoch = ctx.changeCluster().map.epoch;
  epoch.value = std::max(epoch.value + 1, seconds);
  return {};
}

}  // namespace cairn::mds::ops
