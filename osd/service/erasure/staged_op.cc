#include "osd/service/erasure/staged_op.h"

#include <algorithm>
#include <cstring>

#include "common/crc/crc32c.h"
#include "osd/service/erasure/shard_ids.h"
#include "osd/service/erasure/staged_slots.h"

namespace cairn::osd {

namespace {

// The block, little-endian; the rest is zero.
struct Head {
  char magic[8];
  uint64_t number, chunk;
  uint64_t source;  // 0: none
  uint32_t fromRow, toRow, shards, slot, zero;
  uint32_t crc;  // CRC32C of all before it
};
constexpr char kOpMagic[] = "CairnOp2";
constexpr size_t kExtentsAtOnce = 256;

// Counts the places that a change of these rows frees. A place that is shared with an earlier slot
// counts, because that slot is soon overwritten or removed. A compressed row may free nothing.
Result<uint64_t> placesFreed(Store& store, ChunkId chunk, BlockRange rows) {
  const uint32_t count = rows.to - rows.from;
  auto gaps = store.withoutPlace(chunk, static_cast<uint32_t>(rows.from * kBlockSize),
                                 static_cast<uint32_t>(count * kBlockSize));
  TRY(gaps);
  auto runs = store.places(chunk, rows.from, count);
  TRY(runs);
  auto slots = store.places(staged(chunk), 0, kBlocksPerChunk);
  TRY(slots);
  auto inSlot = [&](uint64_t place) {
    return std::ranges::any_of(
        *slots, [&](const PlacedRun& s) { return place >= s.place && place < s.place + s.count; });
  };
  uint64_t freed = count;
  for (auto [offset, length] : *gaps) freed -= length / kBlockSize;
  for (const PlacedRun& run : *runs)
    for (uint32_t i = 0; i < run.count; ++i)
      if (run.compressed || (run.shared && !inSlot(run.place + i))) --freed;
  return freed;
}

// True if the slot's change makes the shard take more space. Rows of zeros become holes.
Result<bool> grows(Store& store, const Mutation& slot) {
  const ChunkId chunk = unstaged(slot.chunk);
  const Bytes bytes = slot.data.bytes();
  auto op = decodeStaged(bytes, onWire(chunk), static_cast<uint32_t>(slot.offset / kBlockSize));
  if (!op) return true;
  uint64_t taken = 0;
  for (size_t at = kBlockSize; at < bytes.size(); at += kBlockSize)
    if (!isZeroBlock(bytes.data() + at)) ++taken;
  if (taken == 0) return false;
  auto freed = placesFreed(store, chunk, op->rows);
  TRY(freed);
  return taken > *freed;
}

// The store compresses no block that has a place of its own. It cannot know that the slot's rows
// will replace other blocks, so the same rule is applied to those here.
Result<Packing> packingOf(Store& store, const Mutation& slot, Compression method) {
  if (method == Compression::kNone) return Packing{};
  const ChunkId chunk = unstaged(slot.chunk);
  auto op = decodeStaged(slot.data.bytes(), onWire(chunk),
                         static_cast<uint32_t>(slot.offset / kBlockSize));
  if (!op) return Packing{};
  auto own = placesFreed(store, chunk, op->rows);
  TRY(own);
  // The head stays out of the compressed rows, because they outlive it.
  return *own == 0 ? Packing{.method = method, .skippedBlocks = 1} : Packing{};
}

}  // namespace

void encodeStaged(const StagedOp& op, ChunkId chunk, MutBytes block) {
  Head h{};
  std::memcpy(h.magic, kOpMagic, sizeof h.magic);
  h.number = op.number.value;
  h.chunk = chunk.value;
  h.fromRow = op.rows.from;
  h.toRow = op.rows.to;
  h.shards = op.shards;
  h.slot = op.slot;
  h.zero = op.zero ? 1 : 0;
  h.source = op.source.value;
  h.crc = crc32c({reinterpret_cast<const uint8_t*>(&h), offsetof(Head, crc)});
  std::memset(block.data(), 0, block.size());
  std::memcpy(block.data(), &h, sizeof h);
}

Result<StagedOp> decodeStaged(Bytes block, ChunkId chunk, uint32_t slot) {
  Head h;
  std::memcpy(&h, block.data(), sizeof h);
  const bool good = std::memcmp(h.magic, kOpMagic, sizeof h.magic) == 0 &&
                    h.crc == crc32c({block.data(), offsetof(Head, crc)}) &&
                    h.chunk == chunk.value && h.slot == slot && h.fromRow < h.toRow &&
                    h.toRow <= kBlocksPerChunk && h.shards != 0 && h.zero <= 1;
  if (!good)
    return fail(Errc::kCorrupt, "chunk " + std::to_string(chunk.value) +
                                    ": no staged change begins at block " + std::to_string(slot));
  return StagedOp{ChunkVersion{h.number}, {h.fromRow, h.toRow}, h.shards, h.zero == 1, slot,
                  ChunkId{h.source}};
}

bool isZeroBlock(const uint8_t* block) {
  return block[0] == 0 && std::memcmp(block, block + 1, kBlockSize - 1) == 0;
}

// Both charges write in one step. Otherwise, after a crash, old rows could pass for part of the new
// slot.
Task<Result<void>> writeSlot(Store& store, Mutation slot, Stamp stamp, Compression method) {
  const auto packing = packingOf(store, slot, method);
  CO_TRY(packing);
  auto done = co_await store.write(slot.chunk, slot.offset, slot.data, slot.crcs, stamp,
                                   Store::Charge::kGrowth, *packing);
  if (done || done.error().code != Errc::kNoSpace) co_return done;
  auto growing = grows(store, slot);
  CO_TRY(growing);
  if (*growing) co_return done;
  co_return co_await store.write(slot.chunk, slot.offset, std::move(slot.data),
                                 std::move(slot.crcs), stamp, Store::Charge::kReplacement,
                                 *packing);
}

Task<Result<std::vector<StagedOp>>> stagedIn(Store& store, GroupId group, uint8_t shard,
                                             ChunkId chunk) {
  std::vector<StagedOp> ops;
  auto state = store.groupState(inStore(group, shard));
  CO_TRY(state);
  for (const Fill& f : state->fills)
    if (f.chunk == inStore(chunk, shard))
      ops.push_back({.number = f.version,
                     .rows = {f.first, f.first + f.count},
                     .shards = ~ShardSet{0},
                     .fill = true});
  const ChunkId stored = inStore(staged(chunk), shard);
  for (uint32_t from = 0;;) {
    auto extents = store.extents(stored, from, kExtentsAtOnce);
    CO_TRY(extents);
    for (auto [offset, length] : *extents) {
      const auto end = static_cast<uint32_t>((uint64_t{offset} + length) / kBlockSize);
      for (auto at = static_cast<uint32_t>(offset / kBlockSize); at < end; ++at) {
        if (!slotPlaceAt(at)) continue;
        auto block =
            co_await store.read(stored, static_cast<uint32_t>(at * kBlockSize), kBlockSize);
        if (!block && (block.error().code == Errc::kCorrupt || block.error().code == Errc::kIo)) {
          ops.push_back({.number = {}, .rows = {}, .slot = at, .unread = true});
          continue;
        }
        CO_TRY(block);
        auto op = decodeStaged(block->data.bytes(), chunk, at);
        // After a crash, the store may hold only the beginning of a slot.
        if (op && at + op->slotBlocks() <= end) ops.push_back(*op);
      }
      from = offset + length;
    }
    if (extents->size() < kExtentsAtOnce) co_return ops;
  }
}

}  // namespace cairn::osd
