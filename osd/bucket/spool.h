// Keeps written blocks in a local file until they are in the bucket. The file is divided into
// *slots*. A slot holds blocks of one segment, each at its position within that segment.
// One reactor thread.
#pragma once

#include <array>
#include <set>

#include "common/disk/disk.h"
#include "common/reactor/pulse.h"
#include "osd/bucket/segment_records.h"

namespace cairn::osd {

class Spool {
 public:
  // The number of a slot. The slot becomes free when the last copy of this pointer is destroyed.
  using Slot = std::shared_ptr<const uint32_t>;
  struct Entry {
    Slot slot;
    BlockMask blocks = {};  // these blocks override the segment's object
    BlockMask unsent = {};  // the blocks that were written since the last beginUpload()
    uint32_t writers = 0;
    TimePoint touchedAt = {};  // the last write or beginUpload()
  };

  // `file` and `records` must outlive the Spool. The slots follow the file's first kHeadBytes.
  Spool(Reactor& reactor, File& file, SegmentRecords& records);
  // Call once, before any other function. Errors: kCorrupt, kIo.
  Result<void> load();

  // If the segment has no slot, waits for a free one. The data is durable after sync().
  Task<Result<void>> write(SegmentId segment, uint32_t first, std::vector<Buffer> parts);
  Task<Result<void>> read(Slot slot, uint32_t first, Buffer into);
  // Reads each block of `wanted` to its position in `into`, which has a segment's size. Returns the
  // blocks that stayed unreadable or wrong in several attempts. A block that is written meanwhile
  // may get any contents. Requires: the upload of the segment has begun, and has not finished.
  Task<Result<BlockMask>> readChecked(SegmentId segment, BlockMask wanted, Buffer into,
                                      BufferPool& buffers);
  // Makes all completed writes and all earlier changes of the SegmentRecords durable. After one
  // failure, every later call fails.
  Task<Result<void>> sync();
  // From this call on, a write fails with `why` instead of waiting for a slot.
  void endWaits(const Error& why);

  // Returns a copy of the segment's entry; an entry without blocks if the segment has no slot.
  [[nodiscard]] Entry entry(SegmentId segment) const;
  // Returns entry(), and starts to track the writes that the upload will miss.
  Entry beginUpload(SegmentId segment);
  // Gives up the segment's slot, unless the upload has missed a write. The next sync() frees the
  // slot. Requires: the records name the new object.
  void finishUpload(SegmentId segment);

  [[nodiscard]] const std::map<SegmentId, Entry>& entries() const { return entries_; }
  [[nodiscard]] bool nearlyFull() const { return free_.size() <= slots_ / 4; }

 private:
  using Crcs = std::array<std::optional<uint32_t>, kSegmentBlocks>;
  Slot take(uint32_t number);

  Reactor& reactor_;
  File& file_;
  SegmentRecords& records_;
  const uint64_t slots_;
  // A Slot's destructor uses these two members, so they precede all Slots.
  std::set<uint32_t> free_;
  Pulse slotFreed_;

  std::map<SegmentId, Entry> entries_;
  // The checksums of the entries' blocks. Unset during a write, and for blocks from before load().
  std::map<SegmentId, Crcs> crcs_;
  std::set<SegmentId> changed_;  // the next sync() writes the records of these segments
  std::vector<Slot> retired_;    // no longer used, but a durable record may still name them
  AsyncMutex syncing_;
  uint64_t syncsBegun_ = 0;
  Result<void> lastSync_, mayWait_;
};

}  // namespace cairn::osd
