// The background work of a store in a bucket. Uploads spooled blocks, shrinks the objects that hold
// many freed blocks, and removes garbage objects. README.md has the rules. One reactor thread.
#pragma once

#include <deque>

#include "osd/bucket/bucket.h"
#include "osd/bucket/spool.h"
#include "osd/store/allocator.h"

namespace cairn::osd {

class Uploader {
 public:
  // All references must outlive the Uploader. `delay` is the setting osd.bucket_delay.
  Uploader(Env& env, Bucket& bucket, SegmentRecords& records, Spool& spool, Duration delay);

  // Begins the work. The Uploader discards the data of blocks that are free in `allocator`. So the
  // caller may mark a block as free only after the block's release is durable. If start() succeeds,
  // call close() before destroying the Uploader.
  Result<void> start(const Allocator& allocator);
  // For a store without recovery points: from this call on, garbage is removed at once.
  void allowRemovals();
  // Waits for the requests in flight. Spooled blocks stay in the spool.
  Task<void> close();

  // A *cut* uploads the spooled segments, so that the bucket holds every used block as it was at
  // beginCut(). Writes continue during a cut.
  struct Cut {
    // The objects of the segments that were in the spool at beginCut(). Every other segment has
    // the object that its record named at that time.
    std::map<SegmentId, SegmentObject> uploaded;
    // The number of garbage objects that were held at beginCut(). These are the oldest held
    // objects, and the cut needs none of them. See releaseGarbage().
    size_t garbage = 0;
  };
  // One cut runs at a time. If an upload fails, the cut fails. So writes do not keep waiting for
  // the cut while the bucket is unreachable.
  void beginCut();
  Task<Result<Cut>> finishCut();
  // Allows the removal of the objects that were garbage when `cut` began. Requires: `cut` is the
  // latest cut, and the newest recovery point was made from it.
  void releaseGarbage(const Cut& cut);
  [[nodiscard]] bool holdsGarbage() const { return !held_.empty(); }

  // Call before each write to the spool. Waits while the cut needs the old contents of `blocks`.
  Task<void> beforeWrite(SegmentId segment, BlockMask blocks);
  // Call after each write to the spool.
  void written(SegmentId segment, BlockMask blocks);
  // Call after `run` has been returned to the allocator.
  void freed(PhysRun run);
  // Fails if an error of the local disk has ended the work.
  [[nodiscard]] const Result<void>& alive() const { return alive_; }
  // kUnavailable while a bad block in the spool holds up an upload, and for good once such a block
  // is lost. The message continues a sentence that begins with the OSD's name.
  [[nodiscard]] Result<void> spoolHealth() const;

 private:
  struct Image {
    SegmentObject object;
    Buffer data;
  };
  // A segment that the running cut waits for.
  struct Uncut {
    BlockMask needed;       // the blocks in use at beginCut()
    bool begun = false;     // the running upload began after beginCut()
    bool gathered = false;  // that upload has read its blocks
    bool urgent = false;    // a write waits
  };
  Uncut* uncut(SegmentId segment);
  void addToCut(SegmentId segment, const SegmentObject& object);
  void failCut(const Error& why);
  void release(size_t count);

  Task<void> schedule();
  void startUploads();
  void startShrinking();
  void checkLater(SegmentId segment);
  void launch(SegmentId segment);
  Task<void> work(SegmentId segment);
  Task<Result<void>> replaceObject(SegmentId segment);
  Task<Result<void>> upload(ObjectId id, Buffer data);
  // Like Bucket::get() for a whole object, but a wrong transfer gives kUnavailable.
  Task<Result<size_t>> download(ObjectId id, Buffer into);
  // Collects the blocks of the segment's next object. Leaves out the blocks that are lost.
  Task<Result<Image>> gather(SegmentId segment, SegmentObject old);
  // Returns `wanted` without the blocks that have been bad for so long that they count as lost.
  // Errors: kUnavailable while another block is bad.
  Task<Result<BlockMask>> readSpooled(SegmentId segment, BlockMask wanted, Buffer into);
  Task<void> removeGarbage();
  Task<void> probe();

  [[nodiscard]] BlockMask usedBlocks(SegmentId segment) const;
  [[nodiscard]] bool isWasteful(SegmentId segment, const SegmentObject& object) const;
  // After a fault that may pass, pauses. After any other error, ends all work.
  Task<void> handle(Error error);
  void stop(const Error& why);

  Env& env_;
  Bucket& bucket_;
  SegmentRecords& records_;
  Spool& spool_;
  const Duration delay_;
  const Allocator* allocator_ = nullptr;

  std::set<SegmentId> busy_;  // segments whose object is being replaced
  // Segments with freed blocks, and when to check them. `thinned_` has the same segments.
  std::deque<std::pair<TimePoint, SegmentId>> checks_;
  std::set<SegmentId> thinned_;
  std::map<SegmentId, Uncut> uncut_;
  Result<Cut> cut_;
  Pulse cutMoved_;
  // Garbage with durable records, oldest first. A recovery point may need the objects in `held_`.
  std::deque<ObjectId> held_;
  Queue<ObjectId> garbage_;
  bool holding_ = true;
  // The spooled blocks that were bad in their segment's last upload, and since when they are bad.
  // A write of a block removes its entry.
  std::map<SegmentId, std::map<uint32_t, TimePoint>> badSince_;
  bool lostBlocks_ = false;
  uint64_t storedBytes_ = 0;
  Result<void> alive_;
  Event wake_, stopped_;
  TaskScope tasks_;
};

}  // namespace cairn::osd
