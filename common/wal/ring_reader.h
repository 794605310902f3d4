// Reads a ring log (ring_log.h) without changing it. The log holds its records in *batches*. The
// reader walks the batches from the tail (the oldest batch that may still be needed) to the head
// (the position of the next batch to be written). It distinguishes a torn last batch from
// corruption, and passes the records to a callback. Used by RingLog::open() and by offline
// checkers. One reactor thread.
#pragma once

#include <deque>

#include "common/wal/ring_format.h"

namespace cairn::wal {

struct BatchPlace {
  uint64_t position = 0;
  uint64_t blocks = 0;
  Lsn firstLsn = 0;
  Lsn lastLsn = 0;
};

// The state that a writer needs to continue the log.
struct RingState {
  RingId id;
  // Slot::sequence of the current *checkpoint slot*, the block that says where replay starts.
  uint64_t slotSequence = 0;
  // Slot::tailPosition of the same slot. No block from this position to `head` may be overwritten.
  uint64_t slotTailPosition = 0;
  std::deque<BatchPlace> batches;  // the batches from `slotTailPosition` to `head`
  uint64_t head = 0;               // position of the next batch
  Lsn lastLsn = 0;
  Lsn trimmedLsn = 0;
};

// Calls `replay` for each record, in order. Skips the records that a durable RingLog::trim() has
// discarded. An error from `replay` aborts the read. Errors:
//   - kCorrupt if there is damage before a valid batch, or if the log lacks records that are
//     durable according to the checkpoint slot (Slot::durableLsn);
//   - kWrongCluster if the log's identity differs from `identity`;
//   - kVersion if the log's format is newer than this program's.
Task<Result<RingState>> readRing(Env& env, File& file, RingLog::Region region, Uuid identity,
                                 RingLog::Replay replay);

}  // namespace cairn::wal
