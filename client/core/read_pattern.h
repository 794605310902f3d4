// Detects the read pattern of one handle and plans read-ahead. Does no I/O. Reads of a sequential
// reader may arrive somewhat out of order: the kernel sends several at once.
#pragma once

#include <cstdint>

#include "common/base/units.h"

namespace cairn::client {

class ReadPattern {
 public:
  // A file of up to this size is read whole at its first read.
  static constexpr uint64_t kSmallFile = 256 * kKiB;
  struct Plan {
    bool wholePieces = false;  // fetch and cache the whole 1 MiB pieces that the read touches
    uint64_t aheadTo = 0;      // read ahead up to this file offset
    // In a long sequential run, the reader has finished with the bytes [spentFrom, spentTo) of the
    // file. They are dropped from the cache and their memory is reused for the next pieces. So the
    // run causes no page faults for new memory, and does not evict other files' data.
    uint64_t spentFrom = 0, spentTo = 0;
  };
  // Takes note of a read of `length` bytes at `offset` in a file of `size` bytes. `maxAhead` limits
  // the read-ahead, in bytes.
  Plan next(uint64_t offset, uint64_t length, uint64_t size, uint64_t maxAhead);

 private:
  uint64_t frontier_ = 0;  // the highest end offset in the current run of sequential reads
  uint64_t run_ = 0;       // bytes read in that run
};

}  // namespace cairn::client
