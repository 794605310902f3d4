// Tells the store's device about free *places* (physical blocks); see "Discard" in README.md. One
// reactor thread.
//
// Invariant: a place is discarded only while it is borrowed from the allocator
// (BlockGuard::borrow()). So the log record that freed the place is durable, no I/O on the place is
// in flight, and no write can allocate the place.
#pragma once

#include <cstdint>
#include <vector>

#include "common/base/env.h"
#include "common/disk/disk.h"
#include "osd/store/block_guard.h"
#include "osd/store/superblock.h"

namespace cairn::osd {

class Discarder {
 public:
  // All references must outlive this object. At first, all free places count as newly freed.
  Discarder(Env& env, File& file, const Superblock& layout, const Allocator& allocator,
            BlockGuard& guard, Event& stop);

  // Sweeps the device, with `pause` between two sweeps. Ends when `stop` is set, or after the first
  // error, which it logs. Requires: the state from which the allocator was built is durable.
  Task<void> run(Duration pause);
  // Call after these places have been returned to the allocator.
  void freed(PhysRun run);

 private:
  Task<Result<void>> sweep();
  Task<Result<void>> sweepRegion(size_t region);
  // A mask for `marks_`, with the bits that `run` overlaps. Requires: `run` lies in one region.
  [[nodiscard]] uint64_t marksOf(PhysRun run) const;
  [[nodiscard]] PhysRun placesOf(size_t region) const;

  Env& env_;
  File& file_;
  const Superblock& layout_;
  const Allocator& allocator_;
  BlockGuard& guard_;
  Event& stop_;
  const uint64_t firstBlock_;  // the block of the device that is place 0
  // One word for each *region* of 64 MiB, with a bit for each MiB in which places were freed.
  // Regions are aligned to the start of the device, so that their boundaries do not split the
  // device's allocation units.
  std::vector<uint64_t> marks_;
  uint64_t& discardedBytes_;
};

}  // namespace cairn::osd
