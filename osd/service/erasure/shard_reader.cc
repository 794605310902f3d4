#include "osd/service/erasure/shard_reader.h"

#include <algorithm>
#include <bit>

#include "common/crc/crc32c.h"
#include "osd/service/erasure/shard_ids.h"

namespace cairn::osd {

namespace {

std::vector<uint8_t> numbersOf(ShardSet set) {
  std::vector<uint8_t> numbers;
  for (; set != 0; set &= set - 1) numbers.push_back(static_cast<uint8_t>(std::countr_zero(set)));
  return numbers;
}

}  // namespace

const uint8_t* bytesOrZeros(const ReadData& data, const Buffer& zeros) {
  return data.hole ? zeros.data() : data.data.data();
}

const Pool* ShardReader::pool(const GroupId& group) const {
  const Pool* pool = map_.map() ? map_.map()->pool(group.pool) : nullptr;
  return pool != nullptr && pool->erasureCoded() ? pool : nullptr;
}

const ErasureCode& ShardReader::code(const ShardLayout& layout) {
  auto& code = codes_[{layout.data, layout.parity}];
  if (!code) code = std::make_unique<ErasureCode>(layout.data, layout.parity);
  return *code;
}

std::vector<OsdId> ShardReader::holdersOf(const GroupId& group, BlockRange blocks) const {
  const Pool* of = pool(group);
  const PlacementGroup* lists = groups_.lists(group);
  if (of == nullptr || lists == nullptr) return {};
  const ShardSet wanted = ShardLayout::of(*of).shardsOf(blocks);
  std::vector<OsdId> holders = lists->osds;
  std::erase_if(holders, [&](OsdId id) { return (wanted & bit(lists->shardOf(id))) == 0; });
  return holders;
}

ShardSet ShardReader::held(const GroupRef& group) const {
  ShardSet set = 0;
  if (const PlacementGroup* lists = groups_.lists(group->id))
    for (OsdId id : lists->osds) set |= bit(lists->shardOf(id));
  return set;
}

ShardSet ShardReader::preferred(const GroupRef& group) const {
  ShardSet set = 0;
  for (OsdId id : members_.sources(group->id)) set |= bit(groups_.lists(group->id)->shardOf(id));
  return set;
}

ShardSet ShardReader::suspect(const GroupRef& group) {
  const PlacementGroup* lists = groups_.lists(group->id);
  if (lists == nullptr) return 0;
  bool any = false;
  for (OsdId id : lists->osds) {
    if (!members_.isSuspect(id)) continue;
    members_.ping(id);
    any = true;
  }
  return any ? held(group) & ~preferred(group) : 0;
}

Task<Result<ReadData>> ShardReader::direct(GroupRef group, ChunkId chunk, uint8_t shard,
                                           BlockRange rows, Via via) {
  const auto offset = static_cast<uint32_t>(rows.from * kBlockSize);
  const auto length = static_cast<uint32_t>((rows.to - rows.from) * kBlockSize);
  const PlacementGroup* lists = groups_.lists(group->id);
  if (group->over || lists == nullptr)
    co_return fail(Errc::kStaleEpoch, "not the primary any more");
  // Prefers the primary, which is first in the list.
  auto holder = std::ranges::find(lists->osds, shard, [&](OsdId id) { return lists->shardOf(id); });
  if (holder == lists->osds.end())
    co_return fail(Errc::kUnavailable, "no in-sync member holds shard " + std::to_string(shard) +
                                           " of chunk " + std::to_string(chunk.value));
  if (*holder == map_.self())
    co_return co_await members_.disks().own().run(
        length, store_.read(inStore(chunk, shard), offset, length, via));
  co_return co_await members_.fetch(*holder, group->id, chunk, offset, length, via);
}

Task<Result<ShardReader::Decoded>> ShardReader::rows(GroupRef group, ChunkId chunk, ShardSet wanted,
                                                     BlockRange rows, ShardSet avoid, Via via) {
  const Pool* of = pool(group->id);
  if (of == nullptr) co_return fail(Errc::kStaleEpoch, "the pool is not in the map");
  const ShardLayout layout = ShardLayout::of(*of);
  Decoded out;
  const PlacementGroup* lists = groups_.lists(group->id);
  const ShardSet own = group->over || lists == nullptr ? 0 : bit(lists->shardOf(map_.self()));
  ShardSet asked = avoid, ask = wanted & ~avoid;
  bool unreachable = false;  // the holder of some shard did not reply
  while (true) {
    const std::vector<uint8_t> numbers = numbersOf(ask);
    std::vector<Task<Result<ReadData>>> reads;
    reads.reserve(numbers.size());
    for (uint8_t shard : numbers) reads.push_back(direct(group, chunk, shard, rows, via));
    auto answers = co_await whenAll(env_.reactor, std::move(reads));
    for (size_t i = 0; i < numbers.size(); ++i) {
      if (answers[i]) {
        if (bit(numbers[i]) != own) out.fetchedBytes += answers[i]->data.size();
        out.rows.emplace(numbers[i], std::move(*answers[i]));
        out.read |= bit(numbers[i]);
        continue;
      }
      const Errc code = answers[i].error().code;
      if (code == Errc::kCorrupt || code == Errc::kIo)
        out.damaged |= bit(numbers[i]);
      else
        unreachable = (held(group) & bit(numbers[i])) != 0 || unreachable;
    }
    asked |= ask;
    ShardSet have = 0;
    for (const auto& [shard, data] : out.rows) have |= bit(shard);
    if ((wanted & ~have) == 0) co_return out;
    if (std::popcount(have) >= static_cast<int>(layout.data)) {
      CO_TRY(decode(layout, wanted & ~have, rows.to - rows.from, out.rows));
      co_return out;
    }
    // Request as many further available shards as decoding needs.
    ask = 0;
    for (ShardSet choice : {preferred(group), held(group)})
      for (uint8_t shard : numbersOf(choice & ~asked))
        if (std::popcount(have | ask) < static_cast<int>(layout.data)) ask |= bit(shard);
    if (std::popcount(have | ask) < static_cast<int>(layout.data))
      // Damage is permanent, but an unreachable member may return.
      co_return fail(out.damaged != 0 && !unreachable ? Errc::kCorrupt : Errc::kUnavailable,
                     "only " + std::to_string(std::popcount(have | ask)) + " of the " +
                         std::to_string(layout.data) + " shards of chunk " +
                         std::to_string(chunk.value) + " that are needed can be read");
  }
}

Task<Result<ShardReader::Decoded>> ShardReader::contents(GroupRef group, ChunkId chunk,
                                                         ShardSet wanted, BlockRange rows,
                                                         Via via) {
  if (const ShardSet avoid = wanted & suspect(group); avoid != 0) {
    auto decoded = co_await this->rows(group, chunk, wanted, rows, avoid, via);
    if (decoded) co_return decoded;
  }
  co_return co_await this->rows(group, chunk, wanted, rows, 0, via);
}

Result<void> ShardReader::decode(const ShardLayout& layout, ShardSet missing, uint32_t blocks,
                                 ShardRows& rows) {
  const size_t length = blocks * kBlockSize;
  if (std::ranges::all_of(rows, [](const auto& r) { return r.second.hole; })) {
    for (uint8_t shard : numbersOf(missing)) rows[shard] = {{}, true, {}, {}};
    return {};
  }
  const Buffer zeros = env_.buffers.zeroed(length);
  std::vector<const uint8_t*> from(layout.shards(), nullptr);
  std::vector<uint8_t*> into(layout.shards(), nullptr);
  ShardSet present = 0;
  for (const auto& [shard, data] : rows) {
    from[shard] = bytesOrZeros(data, zeros);
    present |= bit(shard);
  }
  for (uint8_t shard : numbersOf(missing)) {
    ReadData& data = rows[shard];
    data.data = env_.buffers.get(length);
    into[shard] = data.data.data();
  }
  TRY(code(layout).reconstruct(from, present, into, missing, length));
  for (uint8_t shard : numbersOf(missing))
    rows[shard].crcs = blockCrcs(0, rows[shard].data.bytes());
  return {};
}

}  // namespace cairn::osd
