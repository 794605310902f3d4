// A change of stripes that is staged before it is applied.
//
// New data must appear on all shards of a stripe or on none, or the stripe cannot be decoded. So a
// change takes two steps:
//  - Stage. Each affected member stores its new *rows* in a *slot*. Row r is the shard's r-th block
//    (shard_layout.h). A slot begins with a head block that describes the change (an encoded
//    StagedOp). The rows follow the head. Slots lie in the *staged chunk*, a companion of the chunk
//    (shard_ids.h). Once every affected in-sync member has its slot, the change is *decided*: it
//    will be applied even after a crash. The primary acknowledges the change at that point.
//  - Apply. Each member clones the rows from the slot into the chunk.
//
// Whole stripes written into holes need no slot. Each shard is written directly, as a *fill* that
// can be rolled back (Store::fill). A fill is decided when every member has stored it. A fill has
// no Apply step.
//
// A change is *committed* when its outcome is final. Either all affected in-sync members have
// applied the change, or the change has failed and no member has applied it. The primary numbers
// the changes of a group. Each member stores a *committed number*; all changes up to that number
// are committed. Slots stay until they are overwritten or removed (staged_slots.h). A member keeps
// a record of each fill until the fill is committed.
//
// A new primary resolves the slots and fills that it finds by these rules:
//  1. A change is ignored if its number is at or below the committed number of some in-sync member.
//  2. A change B that depends on an older change A begins only after A is applied everywhere. So if
//     any member has the slot or fill of B, the new primary does not apply A again. B depends on A
//     in two cases:
//      - B reads or writes rows that A writes.
//      - A is a clone (StagedOp::source), and B writes A's source rows.
//  3. The remaining changes do not overlap. Such a change counts as decided if every affected
//     in-sync member has the change's slot or fill. If the change is decided, the new primary
//     applies the slot (perhaps for the second time) or keeps the fill. Otherwise the primary
//     ignores the slot or rolls back the fill.
// Before the group serves, all members are told that the resolved changes are committed.
//
// Invariants for a decided change:
//  - An in-sync member keeps the change's slot until the member's committed number has reached the
//    change's number. The member removes the slot and stores this committed number in one atomic
//    write.
//  - If a joining member has missed the change, it gets a committed number before it becomes
//    in-sync. That committed number is at least the change's number.
#pragma once

#include <vector>

#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/erasure/erasure_code.h"
#include "osd/service/block_range.h"
#include "osd/service/mutation.h"
#include "osd/store.h"

namespace cairn::osd {

struct StagedOp {
  ChunkVersion number;  // the change's mutation number in the group
  BlockRange rows;      // the rows that change on every shard in `shards`
  ShardSet shards = 0;
  bool zero = false;  // if true, the rows become holes, and the slot holds no rows
  uint32_t slot = 0;  // the slot's first block in the staged chunk
  // If set, each member clones the rows from the chunk `source` of the same group, and the slot
  // holds no rows. The source stays locked, and therefore unchanged, until the change is applied.
  // So if a new primary has to apply the change, it still finds the same rows in the source.
  ChunkId source = {};
  bool fill = false;    // true for a fill: the rows were holes, so there is no slot
  bool unread = false;  // true if the slot's head is damaged; only `slot` is then known

  [[nodiscard]] uint32_t slotBlocks() const { return zero || source ? 1 : 1 + rows.to - rows.from; }
  bool operator==(const StagedOp&) const = default;
};

// Encodes the slot's head into `block`, which has kBlockSize bytes.
void encodeStaged(const StagedOp& op, ChunkId chunk, MutBytes block);
// Returns kCorrupt unless `block` is a valid head that was encoded for this `chunk` and `slot`.
Result<StagedOp> decodeStaged(Bytes block, ChunkId chunk, uint32_t slot);

// True if the kBlockSize bytes at `block` are all zero. Such a row becomes a hole.
bool isZeroBlock(const uint8_t* block);

// Stores a slot in a staged chunk. The slot is durable when the call completes. If the staged
// change will make the shard take more space, the write must leave the store's reserve
// (StoreOptions::reserveBytes) free. Otherwise the write may use the reserve.
// Requires: the ids in the Mutation include the shard number (inStore() in shard_ids.h).
// Errors: as Store::write().
Task<Result<void>> writeSlot(Store& store, Mutation slot, Stamp stamp, Compression method);

// Lists the changes of `chunk` in a store that holds `shard`:
//   - first the fills, each with all bits of StagedOp::shards set;
//   - then the slots, in the order of their positions in the staged chunk. A partly stored slot is
//     left out. A slot whose head is unreadable is listed as `unread`.
Task<Result<std::vector<StagedOp>>> stagedIn(Store& store, GroupId group, uint8_t shard,
                                             ChunkId chunk);

}  // namespace cairn::osd
