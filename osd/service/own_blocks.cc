#include "osd/service/own_blocks.h"

#include <algorithm>

#include "osd/service/equalizer.h"
#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {

Task<Result<ReadData>> readBlocks(Store& store, ChunkId stored, BlockRange range) {
  return store.read(stored, static_cast<uint32_t>(range.from * kBlockSize),
                    static_cast<uint32_t>((range.to - range.from) * kBlockSize));
}

}  // namespace

Task<Result<std::vector<BlockHash>>> ownHashes(Store& store, ChunkId stored, BlockRange range) {
  auto data = co_await readBlocks(store, stored, range);
  if (data) co_return hashesOf(*data, range.to - range.from);
  if (data.error().code != Errc::kCorrupt) co_return fail(data.error());
  // Retry block by block, because the other blocks may be intact.
  std::vector<BlockHash> hashes;
  for (uint32_t block = range.from; block < range.to; ++block) {
    auto one = co_await readBlocks(store, stored, {block, block + 1});
    if (!one && one.error().code != Errc::kCorrupt) co_return fail(one.error());
    hashes.push_back(one ? hashesOf(*one, 1).front() : kDamagedHash);
  }
  co_return hashes;
}

Task<Result<std::vector<BlockRange>>> unreadable(Store& store, ChunkTable& chunks, ChunkId chunk,
                                                 uint8_t shard, Throttle& throttle) {
  const ChunkId stored = inStore(chunk, shard);
  auto entry = chunks.use(chunk);
  std::vector<BlockRange> lost;
  auto end = endOf(store, stored);
  CO_TRY(end);
  const auto blocks = static_cast<uint32_t>(*end / kBlockSize);
  for (uint32_t from = 0; from < blocks; from += kStretch) {
    auto turn = co_await throttle.turn();
    const uint32_t to = std::min(blocks, from + kStretch);
    auto guard = co_await entry->lock.lock(from, to, false);
    auto data = co_await readBlocks(store, stored, {from, to});
    if (data) continue;
    if (data.error().code != Errc::kCorrupt) co_return fail(data.error());
    for (uint32_t block = from; block < to; ++block) {
      auto one = co_await readBlocks(store, stored, {block, block + 1});
      if (!one && one.error().code != Errc::kCorrupt) co_return fail(one.error());
      if (!one) addBlock(lost, block);
    }
  }
  co_return lost;
}

}  // namespace cairn::osd
