// Serves reads of objects, and remembers the last downloads for a few seconds. Without this class,
// each small file would cost a request. A repair reads block by block, so it would cost a request
// for each block. Objects never change, so nothing needs invalidation. One reactor thread.
#pragma once

#include <deque>

#include "common/reactor/sync.h"
#include "osd/bucket/bucket.h"

namespace cairn::osd {

class RecentDownloads {
 public:
  // `env` and `bucket` must outlive this object.
  RecentDownloads(Env& env, Bucket& bucket) : env_(env), bucket_(bucket) {}

  // The result is shorter than `bytes` only at the object's end. The caller must not change it.
  // Errors: those of Bucket::get().
  Task<Result<Buffer>> read(ObjectId id, uint64_t offset, size_t bytes);

 private:
  struct Download {
    explicit Download(Reactor& reactor) : done(reactor) {}
    ObjectId id;
    uint64_t from = 0, to = 0;
    TimePoint expiresAt = TimePoint::max();
    Result<Buffer> data;  // valid when `done` is set
    Event done;
  };
  Task<void> run(Download& download);

  Env& env_;
  Bucket& bucket_;
  std::deque<std::shared_ptr<Download>> recent_;  // oldest first; includes the running ones
};

}  // namespace cairn::osd
