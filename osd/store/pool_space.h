// Counts the places (physical blocks) that each pool takes. A place counts once, as long as it has
// at least one reference.
//
// Kept in memory only; Store::open() rebuilds the counts from the chunks' maps. One reactor thread.
#pragma once

#include <algorithm>

#include "osd/store.h"

namespace cairn::osd {

class PoolSpace {
 public:
  // Both numbers are in places.
  void change(PoolId pool, uint64_t taken, uint64_t freed) {
    if (taken == freed) return;
    uint64_t& bytes = bytes_[pool];
    bytes += taken * kBlockSize;
    // A faulty client can clone between pools. A pool can then free places that another one took.
    bytes -= std::min<uint64_t>(bytes, freed * kBlockSize);
    if (bytes == 0) bytes_.erase(pool);
  }
  [[nodiscard]] const PoolBytes& bytes() const { return bytes_; }

 private:
  PoolBytes bytes_;
};

}  // namespace cairn::osd
