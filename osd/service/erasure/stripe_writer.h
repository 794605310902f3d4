// Changes stripes, on the primary of an erasure-coded group. staged_op.h describes the method. A
// row is one block of a shard (shard_layout.h).
//
// Invariants
//  - A staged change takes two rounds. In the first, every affected member stores the new rows in a
//    slot. In the second, these members apply the change. A round ends only when its writes are
//    durable on all these members. The change is acknowledged after the first round, because the
//    change is then certain to complete.
//  - The common case is a fill, a write of whole stripes into holes. It takes one round, in which
//    each member stores its rows directly in the chunk.
//  - The rows stay locked exclusively until the last round ends. So a read returns only data that
//    every in-sync member holds, and a change builds only on applied changes.
//  - A chunk's slots are freed once the chunk has not changed for a second (slot_sweeper.h).
//  - A member that does not confirm a round is excluded from the group before the next round begins
//    (Membership). If the exclusion fails, the change's outcome is unknown. The group then serves
//    no requests until a primary has resolved the staged changes (StripeResolver).
//  - A joining member also takes part in the rounds, if Joiner::following or Joiner::announced is
//    set for it (group_table.h). For a change that clones from another chunk (Change::source), only
//    Joiner::announced counts. If a joining member misses a change of its shard, or fails a round,
//    the chunk is added to the member's *backlog*. The backlog lists the chunks that recovery must
//    still bring up to date on that member.
//
// One reactor thread.
#pragma once

#include <functional>
#include <memory>
#include <set>

#include "osd/service/erasure/shard_reader.h"
#include "osd/service/erasure/slot_sweeper.h"
#include "osd/service/erasure/staged_op.h"
#include "osd/service/erasure/staged_slots.h"
#include "osd/service/replicator.h"
#include "osd/service/whole_blocks.h"

namespace cairn::osd {

// Locks and other resources of a change. They must live until the change's last round ends.
using Held = std::shared_ptr<void>;

class StripeWriter {
 public:
  // The references must outlive this object.
  StripeWriter(Env& env, Store& store, GroupTable& groups, MapState& map, Membership& membership,
               Replicator& replicator, ShardReader& reader, StagedSlots& slots,
               SlotSweeper& sweeper)
      : env_(env),
        store_(store),
        groups_(groups),
        map_(map),
        membership_(membership),
        replicator_(replicator),
        reader_(reader),
        slots_(slots),
        sweeper_(sweeper),
        scope_(env.reactor) {}

  // A change of whole blocks. Their new content is one of:
  //   - the bytes in `data`;
  //   - a clone of the blocks with the same numbers in chunk `source`. The range must cover whole
  //     stripes, and the caller must hold a shared lock on the source's blocks;
  //   - zeros, if neither `data` nor `source` is set.
  struct Change {
    BlockRange blocks;
    Buffer data;
    std::vector<uint32_t> crcs;  // one per block, if there is data
    ChunkId source = {};
  };
  // Requires: `change` covers either a part of one stripe, or whole stripes (see
  // ShardLayout::pieces). `held` contains an exclusive lock on the rows.
  // The change takes the group's next mutation number when its first round begins. `allowed` is
  // called just before the number is taken, and can refuse the change by returning an error.
  // Errors, besides those of `allowed`:
  //   - kNoSpace: a member is full, and nothing changed.
  //   - kCorrupt: old rows that the change needs are unreadable.
  //   - kUnavailable, kStaleEpoch: the outcome is unknown.
  Task<Result<ChunkVersion>> change(GroupRef group, ChunkId chunk, Change change,
                                    std::function<Result<void>()> allowed, Held held);
  // Reserves space for the blocks on every affected shard. Errors: as change(), but kNoSpace may
  // leave a partial reservation.
  Task<Result<void>> allocate(GroupRef group, ChunkId chunk, BlockRange blocks);

  // Waits for the rounds that are still running. A round ends soon after this OSD stops being the
  // primary of the round's group.
  Task<void> close() { return scope_.join(); }

 private:
  // A shard's new rows, laid out as a slot: room for the head block that describes the change
  // (staged_op.h), then the rows.
  struct NewRows {
    Buffer slot;                 // the slot's bytes; released once the change is staged
    std::vector<uint32_t> crcs;  // one per row
    std::vector<bool> holes;     // true for each row of zeros; set when the change is staged
  };
  // The rows that a fill writes to one shard, as slices of existing buffers.
  struct FilledRows {
    std::vector<Buffer> parts;
    std::vector<uint32_t> crcs;
  };
  struct Party {
    OsdId id;
    uint8_t shard;
  };
  struct Op;
  using OpRef = std::shared_ptr<Op>;

  static Mutation slotOf(Mutation::Kind kind, const Op& op);
  Task<Result<void>> prepare(Op& op, const Change& change);
  Task<Result<bool>> prepareByDelta(Op& op, const Change& change);
  Task<Result<void>> prepareWhole(Op& op, const Change& change);
  NewRows& makeRows(Op& op, uint8_t shard);
  void fill(Op& op, const Change& change, uint8_t shard);
  void finishParity(Op& op);

  // Runs the first or only round. Errors: as change(). Also returns kExists if a fill found data on
  // some member; nothing has changed in that case.
  Task<Result<void>> begin(OpRef op, const std::function<Result<void>()>& allowed);
  std::map<uint8_t, FilledRows> encoded(const Op& op, const Change& change);
  Task<Result<void>> fill(Op& op);
  Task<Result<void>> stage(Op& op);
  Task<Result<void>> confirm(Op& op, std::vector<Result<void>> results);
  bool fillsHoles(const Op& op, const Change& change);
  Task<void> complete(OpRef op);
  Task<Result<void>> tryComplete(Op& op);

  std::vector<Party> parties(const GroupRef& group, const StagedOp& staged) const;
  Task<std::vector<Result<void>>> round(Op& op,
                                        const std::function<std::vector<Mutation>(uint8_t)>& what);
  Task<Result<void>> sendAll(GroupRef group, Party to, std::vector<Mutation> mutations,
                             ChunkVersion number, ChunkVersion committed);
  Task<Result<void>> settle(Op& op, const std::vector<Result<void>>& results);
  Task<Result<void>> settleOthers(Op& op);
  Result<void> still(const Op& op) const;

  Task<Result<uint32_t>> takeSlot(GroupRef group, ChunkId chunk, uint32_t blocks);

  Env& env_;
  Store& store_;
  GroupTable& groups_;
  MapState& map_;
  Membership& membership_;
  Replicator& replicator_;
  ShardReader& reader_;
  StagedSlots& slots_;
  SlotSweeper& sweeper_;
  TaskScope scope_;
};

// The mutations that apply a staged change on a member that has the change's slot. `holes` is
// either empty, or has one entry per row: true if the row becomes a hole.
std::vector<Mutation> toMake(const StagedOp& op, ChunkId chunk, const std::vector<bool>& holes);

}  // namespace cairn::osd
