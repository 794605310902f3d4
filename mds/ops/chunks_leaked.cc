// Queues chunks that OSDs store but no record references as garbage, so that they get deleted.
//
// Invariant: no chunk that a file uses, or may use later, is queued. An id is allocated once
// (Counters::nextChunk only grows), directly into a chunk map. That includes uncommitted chunks of
// open files, chunks of orphans and condemned chunks. From there it moves to the garbage queue and
// never returns. So once an allocated id is in no chunk map and not in the queue, it stays
// unreferenced. The result of the leader's scan (findLeaked in mds/server) therefore still holds,
// whatever happened since. `below` was the next id at the scan, so it excludes the newer ids that
// the scan could not see.
//
// The leader proposes these commands one at a time, each after the previous one is applied, so no
// chunk is queued twice. Chunks of a removed pool are skipped.
//
// Errors: kInvalid (ids out of order, an id not below `below`, or `below` above the next id); then
// nothing is queued.
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> chunksLeaked(OpContext& ctx, schema::ChunksLeaked::Reader args) {
  Counters& counters = ctx.counters();
  if (args.getBelow() > counters.nextChunk) return fail(Errc::kInvalid);
  uint64_t last = 0;
  for (auto c : args.getChunks()) {
    if (c.getChunk() <= last || c.getChunk() >= args.getBelow()) return fail(Errc::kInvalid);
    last = c.getChunk();
    const PoolId pool(c.getPool());
    if (ctx.cluster().map.pool(pool) == nullptr) continue;
    ctx.state().putGarbage(counters.nextGarbage++, ChunkId(last), pool);
    ++counters.counts.garbage;
    ctx.countUse(pool, {.garbage = 1});
  }
  return {};
}

}  // namespace cairn::mds::ops
