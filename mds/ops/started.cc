// An MDS begins to serve: the first command of each start. Ids of chunks, ids of sessions and the
// epoch of the map jump to numbers that the clock gives.
//
// Reason: the database may be an old copy. Later ids are then in use already: OSDs store chunks and
// hold maps, mounts hold sessions, that this database has never heard of. No id is given out twice
// as long as a cluster uses fewer than 2^20 chunks, 2^16 sessions and one epoch a second on
// average.
//
// Chunk ids that are jumped over are remembered (State::foreignChunks): a chunk with such an id
// belongs to what was stored after the copy was made, and is never taken for a leaked one.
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
  // Where none was given out since the last jump the two are one.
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
  uint64_t& session = ctx.counters().nextSession;
  session = std::max(session, seconds << kSessionBits);

  MapEpoch& epoch = ctx.changeCluster().map.epoch;
  epoch.value = std::max(epoch.value + 1, seconds);
  return {};
}

}  // namespace cairn::mds::ops
