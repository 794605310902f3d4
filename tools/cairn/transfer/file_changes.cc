#include "tools/cairn/transfer/file_changes.h"

#include <fcntl.h>

#include "common/base/interval_set.h"

namespace cairn::tools::transfer {

namespace {

// Below this size, Filesystem::copyRange() shares nothing, and would fill holes.
constexpr uint64_t kMinShared = 128 * kKiB;

// One state of the file. A state that is not opened is empty.
using ChunksByOffset = std::map<uint64_t, std::pair<ChunkId, PoolId>>;

Task<Result<ChunksByOffset>> chunksBelow(MdsConnection& mds, InodeId ino, uint64_t size) {
  constexpr uint32_t kPage = 1024;
  ChunksByOffset chunks;
  for (uint32_t first = 0; first * kChunkSize < size; first += kPage) {
    auto reply = co_await mds.ask(
        [&](schema::MdsRequest::Builder b) {
          auto args = b.initChunks();
          args.setIno(ino.value);
          args.setFirst(first);
          args.setCount(kPage);
        },
        kRecallPatience);
    CO_TRY(reply);
    for (auto c : reply->body<schema::MdsReply>().getChunks().getChunks())
      if (const uint64_t start = c.getIndex() * kChunkSize; start < size)
        chunks[start] = {ChunkId(c.getChunk()), PoolId(c.getPool())};
  }
  co_return chunks;
}

PoolId mainPool(const ChunksByOffset& chunks, PoolId layout) {
  std::map<PoolId, size_t> counts{{layout, 0}};
  for (const auto& [start, chunk] : chunks) ++counts[chunk.second];
  PoolId most = layout;
  for (const auto& [id, count] : counts)
    if (count > counts.at(most)) most = id;
  return most;
}

struct FileState {
  OpenFile handle;
  uint64_t size = 0;
  PoolId pool;
  ChunksByOffset chunks;

  Task<Result<void>> open(Site& site, const DiffEntry& entry) {
    auto file = co_await site.fs.open(entry.ino, O_RDONLY, false, client::ownCaller());
    CO_TRY(file);
    handle = file->handle;
    size = entry.size;
    pool = entry.pool;
    auto found = co_await chunksBelow(site.mds, entry.ino, size);
    CO_TRY(found);
    chunks = std::move(*found);
    co_return {};
  }

  [[nodiscard]] uint64_t chunkEnd(uint64_t start) const {
    return std::min(size, start + kChunkSize);
  }

  // The whole blocks that hold data in the chunk at `start`.
  Task<Result<IntervalSet>> stored(Site& site, uint64_t start) const {
    IntervalSet blocks;
    if (!chunks.contains(start)) co_return blocks;
    for (uint64_t at = start; at < chunkEnd(start);) {
      auto ranges = co_await site.fs.dataRanges(handle, at, chunkEnd(start) - at);
      CO_TRY(ranges);
      for (auto [from, to] : ranges->data)
        blocks.add(roundDown(from, kBlockSize), roundUp(to, kBlockSize));
      at = ranges->end;
    }
    co_return blocks;
  }
};

struct FileComparison {
  Site& site;
  const uint64_t node;
  const Reach reach;
  const StepSink& sink;
  const uint64_t skipBytes;
  FileState before = {}, after = {};

  Task<Result<void>> run(const EntryPair& file, std::optional<Step> make) {
    if (file.before) CO_TRY(co_await before.open(site, *file.before));
    CO_TRY(co_await after.open(site, *file.after));
    if (make) {  // blocks are shared only within one pool
      make->pool = after.pool = mainPool(after.chunks, after.pool);
      CO_TRY(co_await sink(std::move(*make)));
    }
    for (const auto& [start, chunk] : before.chunks)
      if (start < after.size && !after.chunks.contains(start))
        CO_TRY(co_await punch(start, kChunkSize));
    for (const auto& [start, chunk] : after.chunks) {
      const bool existed = before.chunks.contains(start);
      const uint64_t end = after.chunkEnd(start);
      if (end <= skipBytes) continue;
      // A write or a move to another pool changes the id of a chunk, but a truncation does not. So
      // equal ids prove equal bytes only below both sizes.
      if (existed && before.chunks[start] == chunk && end <= before.size) continue;
      const PoolId pool = file.before ? before.pool : after.pool;
      if (reach == Reach::kAnyCluster || end - start < kMinShared || chunk.second != pool) {
        CO_TRY(co_await compareChunk(start));
        continue;
      }
      // The old chunk may lie in a placement group that cannot share these blocks.
      if (existed) CO_TRY(co_await punch(start, kChunkSize));
      CO_TRY(co_await sink({.kind = Step::kShare,
                            .node = node,
                            .offset = start,
                            .length = end - start,
                            .source = file.after->ino}));
    }
    co_return {};
  }

  Task<Result<void>> punch(uint64_t offset, uint64_t length) {
    if (offset + length <= skipBytes) co_return {};
    co_return co_await sink(
        {.kind = Step::kPunch, .node = node, .offset = offset, .length = length});
  }

  Task<Result<void>> compareChunk(uint64_t start) {
    auto had = co_await before.stored(site, start);
    CO_TRY(had);
    auto has = co_await after.stored(site, start);
    CO_TRY(has);
    IntervalSet holes = *had;
    for (auto [from, to] : has->intervals()) holes.remove(from, to);
    for (auto [from, to] : holes.intervals())
      if (from < after.size) CO_TRY(co_await punch(from, to - from));
    for (auto [from, to] : has->intervals())
      for (uint64_t at = std::max(from, skipBytes); at < to; at += kMaxStepData)
        CO_TRY(co_await compareBlocks(at, std::min(kMaxStepData, to - at), *had));
    co_return {};
  }

  Task<Result<void>> compareBlocks(uint64_t offset, uint64_t length, const IntervalSet& had) {
    auto now = co_await readBytes(site, after.handle, offset, length);
    CO_TRY(now);
    Result<std::string> then;
    if (!had.empty()) then = co_await readBytes(site, before.handle, offset, length);
    CO_TRY(then);
    IntervalSet changed;
    for (uint64_t at = 0; at < now->size(); at += kBlockSize)
      if (at >= then->size() || !had.contains(offset + at) ||
          now->compare(at, kBlockSize, *then, at, kBlockSize) != 0)
        changed.add(at, at + kBlockSize);
    for (auto [from, to] : changed.intervals())
      CO_TRY(co_await sink({.kind = Step::kWrite,
                            .node = node,
                            .data = now->substr(from, to - from),
                            .offset = offset + from}));
    co_return {};
  }
};

}  // namespace

Task<Result<PoolId>> findMainPool(MdsConnection& mds, client::Attr file) {
  auto chunks = co_await chunksBelow(mds, file.ino, file.size);
  CO_TRY(chunks);
  co_return mainPool(*chunks, file.pool);
}

Task<Result<void>> emitFileChanges(Site& site, const EntryPair& file, uint64_t node, Reach reach,
                                   const StepSink& sink, uint64_t skipBytes,
                                   std::optional<Step> make) {
  if (file.after->size == 0) {
    if (make) CO_TRY(co_await sink(std::move(*make)));
    co_return {};
  }
  FileComparison comparison{site, node, reach, sink, roundDown(skipBytes, kBlockSize)};
  auto done = co_await comparison.run(file, std::move(make));
  for (const FileState* state : {&comparison.before, &comparison.after})
    if (state->handle) co_await site.fs.release(state->handle);
  co_return done;
}

}  // namespace cairn::tools::transfer
