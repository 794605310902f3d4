// Uploads the recovery points of a store, and removes the older ones (README.md). One reactor
// thread, and one call at a time.
//
// Errors: kStale if another copy of the store has saved a point, or if the bucket is an old copy;
// those of Bucket and Kv.
#pragma once

#include "osd/bucket/bucket.h"
#include "osd/bucket/point_format.h"
#include "osd/bucket/point_records.h"

namespace cairn::osd {

class PointWriter {
 public:
  // All references must outlive all calls. `secret` is set if the store is encrypted.
  PointWriter(Env& env, Bucket& bucket, Kv& kv, const std::optional<Secret>& secret)
      : env_(env), bucket_(bucket), kv_(kv), codec_(secret) {}

  // Checks that the PointClaim of the store's local directory covers all points in the bucket,
  // and that the newest of them is not older than the LastWholePoint.
  Task<Result<void>> checkHeads();
  // After a success, a rebuild uses this point. After a failure, a rebuild may use this point or an
  // older one. Requires: checkHeads() has succeeded since the last save().
  Task<Result<void>> save(PointRecords& records, Superblock superblock, WallNs takenNs);
  // Removes the heads and parts that the last saved point does not need. If a removal fails, the
  // call ends, and the next call tries that removal again.
  Task<void> removeLeftovers();

 private:
  Task<void> loadParts();
  Task<Result<std::vector<PointPart>>> uploadParts(PointRecords& records);
  Task<Result<PointId>> uploadHead(std::string bytes);
  void keepOnly(const std::vector<PointPart>& parts);

  Env& env_;
  Bucket& bucket_;
  Kv& kv_;
  const PointCodec codec_;
  Bucket::Sizes heads_;  // as of the last checkHeads()
  // The parts that a new point may use. No removal was ever sent for these parts. That matters,
  // because even a failed removal may still take effect later.
  std::map<PointDigest, PointPart> parts_;
  std::vector<std::string> leftovers_;  // removed from the back, so heads go before parts
};

}  // namespace cairn::osd
