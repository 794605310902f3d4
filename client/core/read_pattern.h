// Detects the read pattern of one handle and plans read-ahead. Does no I/O. The requests of a
// sequential reader may arrive somewhat out of order, because the kernel sends several at once.
#pragma once

#include <cstdint>

#include "common/base/units.h"

namespace cairn::client {

class ReadPattern {
 public:
  // If a file has at most this size, the first read fetches the whole file.
  static constexpr uint64_t kSmallFile = 256 * kKiB;
  struct Plan {
    bool newRun = false;       // the read does not continue the previous ones
    bool wholePieces = false;  // fetch and cache the whole 1 MiB pieces that the read touches
    uint64_t aheadTo = 0;      // read ahead up to this file offset
    // The bytes [spentFrom, spentTo) of the file, which the reader has already passed. Set only
    // during a long series of sequential reads. The caller drops these bytes from the cache, and
    // their memory is reused for the next pieces. So the reader avoids the page faults of newly
    // allocated memory, and does not evict other files' data.
    uint64_t spentFrom = 0, spentTo = 0;
  };
  // Takes note of a read of `length` bytes at `offset` in a file of `size` bytes. `maxAhead` limits
  // the read-ahead, in bytes.
  Plan next(uint64_t offset, uint64_t length, uint64_t size, uint64_t maxAhead);

 private:
  uint64_t frontier_ = 0;  // the highest end offset in the current run of sequential reads
  uint64_t run_ = 0;       // bytes read in that run
  uint64_t spentTo_ = 0;   // the highest Plan::spentTo of that run
};

}  // namespace cairn::client
