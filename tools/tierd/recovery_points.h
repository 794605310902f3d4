// Some OSDs keep their data in a bucket. After a mover has copied chunks to such OSDs, this class
// waits until each has saved a recovery point that includes those chunks (README.md, "Buckets").
// Many chunks share one request for a point. One reactor thread.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <span>
#include <vector>

#include "tools/tierd/chunk_copy.h"

namespace cairn::tiering {

class RecoveryPoints {
 public:
  struct OsdRun {
    OsdId id;
    uint64_t incarnation = 0;
    auto operator<=>(const OsdRun&) const = default;
  };
  // The OSDs that will store the chunks, according to the cluster map before copying starts.
  struct Holders {
    std::set<OsdRun> inBuckets;
    PoolId pool;
    std::map<PgIndex, MapEpoch> epochs;
  };
  struct Request;
  using Requests = std::vector<std::shared_ptr<Request>>;

  // `link` and `stop` must outlive this object.
  RecoveryPoints(Link& link, Event& stop) : link_(link), stop_(stop), tasks_(link.env().reactor) {}

  // Call before the copies are written. Errors: kUnavailable if a holder has failed to save an
  // earlier point and still fails, so that the copies would be made in vain.
  Task<Result<Holders>> holdersOf(PoolId pool, std::span<const ChunkCopy> copies);
  // Call after the copies are written. The requests are sent after a while, or by sendNow().
  Requests request(const Holders& holders);
  void sendNow();
  // On success, each OSD in `holders.inBuckets` has saved a recovery point with the chunks. OSDs
  // that do not support requests for points are skipped.
  // Calls `step` at least once a second. Errors: kUnavailable, and those of `step`.
  Task<Result<void>> wait(Holders holders, Requests requests, ChunkCopy::Step step);
  // Call before the object is destroyed. Requires: no wait() is running.
  Task<void> join();

 private:
  Task<void> serve(OsdRun osd, std::shared_ptr<Request> request);
  // Returns true while the point is pending. Updates `record` as schema::Point describes.
  Task<Result<bool>> ask(OsdRun osd, uint64_t& record);

  Link& link_;
  Event& stop_;
  std::map<OsdRun, std::shared_ptr<Request>> unsent_;
  std::set<OsdId> failing_;  // OSDs whose last request for a point has failed
  std::set<OsdId> tooOld_;   // OSDs that do not support such requests; each is logged once
  TaskScope tasks_;
};

}  // namespace cairn::tiering
