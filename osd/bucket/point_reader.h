// Reads the newest recovery point of a store. Changes nothing in the bucket. One reactor thread.
// Each error names the object and the remedy.
#pragma once

#include "common/base/ids.h"
#include "osd/bucket/bucket.h"
#include "osd/bucket/point_format.h"

namespace cairn::osd {

// Lists the heads of the recovery points. PointId::parse() accepts every name in the result.
Task<Result<Bucket::Sizes>> listHeads(Bucket& bucket);

class PointReader {
 public:
  // `env` and `objects` must outlive the reader.
  PointReader(Env& env, ObjectStore& objects, Uuid store)
      : env_(env), bucket_(env, objects, store) {}

  // Call once, before any other function.
  Task<Result<void>> open();
  [[nodiscard]] const Superblock& superblock() const { return superblock_; }
  [[nodiscard]] const std::optional<Secret>& secret() const { return secret_; }
  [[nodiscard]] WallNs takenNs() const { return head_.takenNs; }

  // Fills a new database. Objects that the point does not use become garbage. Durable when it
  // completes.
  Task<Result<void>> copyTo(Kv& kv);
  // These two require copyTo().
  [[nodiscard]] OsdId osd() const { return osd_; }
  // The number of data objects that the point needs and the bucket lacks.
  [[nodiscard]] uint64_t missingObjects() const { return missing_; }

 private:
  Task<Result<void>> compareObjects(Kv& kv);
  [[nodiscard]] std::unexpected<Error> unreadable(const std::string& name, const Error& why) const;

  Env& env_;
  Bucket bucket_;
  PointId id_;
  Superblock superblock_;
  std::optional<Secret> secret_;
  PointHead head_;
  OsdId osd_;
  uint64_t missing_ = 0;
};

}  // namespace cairn::osd
