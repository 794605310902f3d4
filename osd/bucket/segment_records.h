// The records of a bucket in the store's LevelDB (osd/FORMAT.md). Changes are visible at once, and
// durable after sync(). A crash loses only the newest changes. One reactor thread.
//
// Errors: kIo and kCorrupt from the database.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "common/kv/kv.h"
#include "osd/bucket/segment.h"

namespace cairn::osd {

class SegmentRecords {
 public:
  // `kv` must outlive all calls.
  explicit SegmentRecords(Kv& kv) : kv_(kv) {}
  Task<Result<void>> sync() { return kv_.sync(); }

  Result<SegmentObject> object(SegmentId segment);
  Result<void> forEachObject(const std::function<void(SegmentId, const SegmentObject&)>& visit);
  // Returns the key and the value of a segment's record. The value is empty if there is no object.
  static std::pair<std::string, std::string> encodeObject(SegmentId segment,
                                                          const SegmentObject& object);
  // In one step, `fresh` becomes the segment's object and `old` becomes garbage.
  Result<void> replaceObject(SegmentId segment, const SegmentObject& old,
                             const SegmentObject& fresh);

  // *Garbage* objects may exist in the bucket, but no segment uses them.
  Result<std::vector<ObjectId>> garbage();
  Result<void> addGarbage(ObjectId id);
  Result<void> forgetGarbage(ObjectId id);

  // The blocks of a segment that are in the spool.
  struct Spooled {
    uint32_t slot = 0;
    BlockMask blocks = {};
  };
  using SpooledSegments = std::map<SegmentId, Spooled>;
  Result<SpooledSegments> spooled();
  // An entry without blocks removes the segment's record.
  Result<void> updateSpooled(const SpooledSegments& changes);

 private:
  Kv& kv_;
};

}  // namespace cairn::osd
