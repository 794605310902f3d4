// A change of stripes that is staged before it is applied.
//
// New data must appear on all shards of a stripe or on none, or the stripe cannot be decoded. So
// each affected shard first stores its new rows in its staged chunk, in one contiguous slot per
// change. A slot has a head block that describes the change (an encoded StagedOp), followed by the
// new rows. Once every affected in-sync member has its slot, the change is decided and
// acknowledged. Each member then applies it by cloning the rows from the slot into the chunk.
//
// Whole stripes written into holes need no slot. Each shard is written directly, as a *fill* that
// can be rolled back (Store::fill). A fill is decided, and complete, when every member has it.
//
// Slots stay until they are overwritten or removed (staged_slots.h). Fills are remembered until
// they are committed. A new primary resolves both by these rules:
//  1. Changes up to the greatest committed number of any in-sync member are ignored.
//  2. A newer change depends on an older one if it reads or writes the older one's rows, or writes
//     the older one's source rows. A dependent change begins only after the older one is applied
//     everywhere. So if any member has the dependent change, the older one is not applied again.
//  3. The remaining changes do not overlap. Each of them was decided if every affected in-sync
//     member has its slot or fill. It is then applied, perhaps for the second time. Otherwise the
//     slot is ignored, or the fill is rolled back.
// Before the group serves, all members are told that the resolved changes are committed.
// Invariants for a decided change:
//  - An in-sync member removes the change's slot and marks the change as committed in one record of
//    its store.
//  - Before a joiner becomes in-sync, it gets a committed number that covers all changes it missed.
#pragma once

#include <vector>

#include "common/base/buffer.h"
#include "common/base/env.h"
#include "common/erasure/erasure_code.h"
#include "osd/service/block_range.h"
#include "osd/store.h"

namespace cairn::osd {

struct StagedOp {
  ChunkVersion number;  // the change's mutation number in the group
  BlockRange rows;      // the rows that change on every shard in `shards`
  ShardSet shards = 0;
  bool zero = false;  // if true, the rows become holes, and the slot holds no rows
  uint32_t slot = 0;  // the slot's first block in the staged chunk
  // If set, each member clones the rows from this chunk of the group, and the slot holds no rows.
  // The source stays locked until the change is applied, so any primary gets the same result.
  ChunkId source = {};
  bool fill = false;    // true for a fill: the rows were holes, so there is no slot
  bool unread = false;  // true if the slot's head is damaged; only `slot` is then known

  [[nodiscard]] uint32_t slotBlocks() const { return zero || source ? 1 : 1 + rows.to - rows.from; }
  bool operator==(const StagedOp&) const = default;
};

// Encodes the slot's head into `block`, which has kBlockSize bytes.
void encodeStaged(const StagedOp& op, ChunkId chunk, MutBytes block);
// kCorrupt unless `block` is a valid head for this chunk and `slot`.
Result<StagedOp> decodeStaged(Bytes block, ChunkId chunk, uint32_t slot);

// Lists the changes of `chunk` in a store that holds `shard`. The result has the slots that are
// stored in full or have an unreadable head, in order of position. It also has the fills; a fill
// affects all shards.
Task<Result<std::vector<StagedOp>>> stagedIn(Store& store, GroupId group, uint8_t shard,
                                             ChunkId chunk);

}  // namespace cairn::osd
