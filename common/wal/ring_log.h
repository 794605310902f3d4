// A write-ahead log in a fixed region of a File. It commits records in groups, detects a torn last
// write, and can be trimmed. The OSD store uses it for its WAL, and the MDS uses it for its command
// log. Format: common/wal/FORMAT.md.
//
// Invariants
//   - append() completes only when the record, and every record with a smaller Lsn, is durable.
//   - After a crash, open() replays exactly the durable records that follow the last durable trim,
//     in order.
//   - Records are written in batches. open() treats a damaged batch at the end of the log as an
//     unfinished write, and drops it. But open() fails with kCorrupt if the damaged batch is known
//     to have been durable: either a valid batch follows it, or a checkpoint says so. (A
//     *checkpoint* is a block that stores the latest trim and the last durable Lsn.)
//   - A record is overwritten only after a trim() has covered it and that trim is durable.
//
// One reactor thread. The Env and the File must outlive the log.
#pragma once

#include <deque>
#include <functional>
#include <memory>

#include "common/base/env.h"
#include "common/base/uuid.h"
#include "common/disk/disk.h"
#include "common/reactor/sync.h"

namespace cairn {

using Lsn = uint64_t;  // log sequence number: records count from 1, without gaps

class RingLog {
 public:
  struct Region {
    uint64_t offset = 0;  // in bytes; a multiple of kBlockSize
    // In bytes; a multiple of kBlockSize, and at least 1 MiB. The region's initial contents do not
    // matter for correctness. But it is best to zero the region first (OpenOptions::zeroBytes), so
    // that appends need not change the file's extent metadata.
    uint64_t length = 0;
  };
  using Replay = std::function<Result<void>(Lsn, Bytes)>;

  // Writes an empty log; durable when it completes. Each batch carries the log's `identity`, so
  // this log never reads old records from another log in the same region.
  static Task<Result<void>> format(Env& env, File& file, Region region, Uuid identity);
  // Calls `replay` for each record, and makes the log ready for append(). An error from `replay`
  // aborts the open. Errors: kCorrupt if the log is damaged; the message gives the offset and tells
  // the operator what to do.
  static Task<Result<std::unique_ptr<RingLog>>> open(Env& env, File& file, Region region,
                                                     Uuid identity, Replay replay);
  // Requires: close() was called.
  virtual ~RingLog() = default;

  // Queues the concatenation of `parts` as one record, and completes when the record is durable. A
  // record may take at most a quarter of the region. If `assigned` is not null, the record's Lsn is
  // stored there at once, before the record is written. If the log is full, append() waits for a
  // trim(). After an I/O error, this append and all later appends fail, and the log's owner must
  // stop.
  virtual Task<Result<Lsn>> append(std::vector<Buffer> parts, Lsn* assigned = nullptr) = 0;
  // Declares that the records up to and including `lsn` are not needed any more. The trim becomes
  // durable when the next batch is written, or with checkpoint().
  virtual void trim(Lsn lsn) = 0;
  // Makes the latest trim durable now.
  virtual Task<Result<void>> checkpoint() = 0;
  [[nodiscard]] virtual Lsn lastAppended() const = 0;  // 0 if no record was ever appended
  [[nodiscard]] virtual uint64_t usedBytes() const = 0;
  [[nodiscard]] virtual uint64_t capacityBytes() const = 0;
  // Call when no more trims will come. Appends that are waiting for room, and all later appends,
  // fail with kCanceled.
  virtual void cancel() = 0;
  // Calls cancel(), then waits until each queued record is durable or has failed.
  virtual Task<void> close() = 0;
};

}  // namespace cairn
