// One step of freeing a removed snapshot's versions. A version that an older snapshot also sees
// passes to that snapshot; a chunk that none sees goes to the garbage queue. The leader repeats the
// step until the snapshot is gone.
//
// Errors: kNotFound (no such snapshot), kBusy (it is not removed), kInvalid (limit 0).
#include <algorithm>

#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> snapshotPurge(OpContext& ctx, schema::SnapshotPurge::Reader args) {
  const uint64_t number = args.getNumber();
  const auto& all = ctx.state().snapshots.all;
  if (!all.contains(number)) return fail(Errc::kNotFound);
  if (!all.at(number).removed) return fail(Errc::kBusy);
  const size_t budget = std::min<size_t>(args.getLimit(), kMaxDiscards);
  if (budget == 0) return fail(Errc::kInvalid);

  auto purged = ctx.versions().purge(number, budget);
  TRY(purged);
  for (const ChunkRecord& chunk : purged->freed) discardChunk(ctx, chunk.id, chunk.pool);
  if (purged->all) ctx.dropSnapshot(number);
  return {};
}

}  // namespace cairn::mds::ops
