// Allocates the missing chunks of a range and replies with the whole range. A chunk's id determines
// its group in the file's pool; ids grow and are never reused. A chunk that is to share blocks with
// another (osd.capnp, Clone) gets an id that maps to the same group. That only uses up ids: no
// record stores a chunk's location, and no map changes.
//
// A frozen chunk never changes. A client asks for a spare, copies the chunk into it, and reports
// that with the next commitWrite. Until then the file keeps the old chunk, so no data is lost if
// the client dies.
//
// Errors: kStale, kIsDirectory, kInvalid (not a file; no chunks or too many), kTooBig.
#include <algorithm>

#include "mds/cluster/spread.h"
#include "mds/ops/attributes.h"
#include "mds/ops/chunk_map.h"
#include "mds/ops/ops.h"

namespace cairn::mds::ops {

Result<void> allocChunks(OpContext& ctx, schema::Chunks::Reader args) {
  const uint32_t first = args.getFirst(), count = args.getCount();
  TRY(checkRange(first, count));
  auto found = ctx.regularFile(InodeId(args.getIno()));
  TRY(found);
  Inode& file = **found;
  // A file without chunks has a clean tail for the session that allocates the first one.
  noteWriter(file, ctx.session(), false);
  std::vector<Chunk> existing;
  if (file.chunkCount != 0) {
    const uint32_t back =
        ctx.command().getRules() < kSpreadSinceRules ? 0 : std::min(first, kSpreadOver);
    auto records = ctx.state().chunkRecords(file.ino, first - back, first + count, back + count);
    TRY(records);
    existing = std::move(*records);
  }
  auto next = std::ranges::lower_bound(existing, first, {}, &Chunk::index);
  std::vector<Chunk> chunks(existing.begin(), next);  // those before `first` only guide allocate()
  const auto near = args.getNear();
  if (near.size() > std::min(count, kMaxNear)) return fail(Errc::kInvalid);
  for (uint32_t index = first; index < first + count; ++index) {
    const ChunkId wanted(index - first < near.size() ? near[index - first] : 0);
    if (next != existing.end() && next->index == index) {
      Chunk chunk = *next++;
      const bool unseen = index * kChunkSize >= file.size;
      const bool misplaced = wanted && unseen && !isNear(ctx, file, chunk, wanted);
      if (!misplaced && !file.condemns(index, chunk.id)) {
        chunk.frozen = ctx.isFrozen(file, chunk.birth());
        chunk.spare = args.getOwn() && chunk.frozen ? allocateSpare(ctx, file, chunk) : ChunkId();
        chunks.push_back(chunk);
        continue;
      }
      // The chunk is condemned but not purged yet, or it is empty, like the first chunk that is
      // allocated with the file.
      discard(ctx, file, chunk);
    }
    chunks.push_back(allocate(ctx, file, index, wanted, chunks));
  }
  uncount(file);
  chunks.erase(chunks.begin(), chunks.end() - count);
  ctx.replyChunks(chunks);
  return {};
}

}  // namespace cairn::mds::ops
