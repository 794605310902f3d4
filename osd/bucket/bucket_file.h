// The data file of a store whose data is in a bucket. The first kHeadBytes, with the superblocks,
// stay in a local file. The rest of that local file is the spool (spool.h). One reactor thread.
//
// The contract differs from that of a File on a disk:
//  - A read of a block that was never written, or was freed, may fail with kIo.
//  - While the service is down, reads fail with kBusyTryLater. Writes go on until the spool is
//    full, and then wait.
//  - While a recovery point is taken, an overwrite may wait for the upload of its segment.
#pragma once

#include "osd/bucket/point_writer.h"
#include "osd/bucket/recent_downloads.h"
#include "osd/bucket/uploader.h"
#include "osd/store.h"
#include "osd/store/superblock.h"

namespace cairn::osd {

class BucketFile final : public File {
 public:
  // `env` and `kv` must outlive all calls. `secret` is set if the store is encrypted.
  BucketFile(Env& env, std::unique_ptr<File> local, const Superblock& layout,
             const BucketOptions& options, Kv& kv, const std::optional<Secret>& secret);
  // Call once, before any other function. Changes nothing. Succeeds if the service is down.
  // Errors: kInvalid if the bucket does not hold this store, or if the store's local directory is
  // an outdated copy; kCorrupt, kIo.
  Task<Result<void>> open();

  Task<Result<void>> read(Buffer into, uint64_t offset) override;
  Task<Result<void>> write(std::vector<Buffer> parts, uint64_t offset, bool durable) override;
  Task<Result<void>> sync() override { return spool_.sync(); }
  [[nodiscard]] uint64_t size() const override { return sizeBytes_; }

  [[nodiscard]] const Bucket& bucket() const { return bucket_; }
  [[nodiscard]] Uploader& uploader() { return uploader_; }
  [[nodiscard]] PointWriter& points() { return points_; }

 private:
  Task<Result<void>> readSegment(SegmentId segment, uint32_t first, Buffer into);
  // Reads the blocks `wanted` from the segment's object. `into` begins at block `first`.
  Task<Result<void>> download(SegmentId segment, BlockMask wanted, uint32_t first, Buffer into);

  Env& env_;
  const std::unique_ptr<File> local_;
  const uint64_t sizeBytes_;
  Bucket bucket_;
  RecentDownloads downloads_;
  SegmentRecords records_;
  Spool spool_;
  Uploader uploader_;
  PointWriter points_;
};

}  // namespace cairn::osd
