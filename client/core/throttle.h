// Applies a client's rate limits (cairn-limits(7)). A request waits here before its first attempt,
// so the wait does not count towards any timeout, and does not make an OSD seem slow. Retries do
// not wait again.
//
// The MDS expires a session that does not return a recalled lease, and its buffered data is then
// lost. Two rules keep a limit from causing that:
//   - Writers may buffer only what the limits let through in about a second. The write-back of
//     mappings is an exception.
//   - The requests of a file are *exempt* from the limits once its recall has lasted 5 s. All
//     requests are exempt once any recall has lasted 20 s.
// A write keeps using its lease while it waits for a limit. The reason is that the kernel may
// already show the write's data, so another mount must not read the old data meanwhile.
//
// One reactor thread. The constructor's arguments outlive this object. Call lift() when the mount
// stops.
#pragma once

#include "client/core/token_bucket.h"

namespace cairn::client {

class DirtyBudget;
class LeaseTable;

class Throttle {
 public:
  // `onProgress` is called several times a second while written data waits. It may be empty.
  Throttle(Reactor& reactor, LeaseTable& leases, DirtyBudget& budget,
           std::function<void()> onProgress);
  Throttle(const Throttle&) = delete;
  Throttle& operator=(const Throttle&) = delete;

  // Applies at once, also to waiting requests. Errors: see checkLimits().
  Result<void> set(const RateLimits& limits);
  void setMetadataLimit(uint64_t perSec);
  // Sets the cluster's limits. Where the client and the cluster both have a limit, the lower one
  // applies. Returns false and does nothing if the cluster's limits are unchanged, or after lift().
  bool obey(const ClusterLimits& limits);
  // Removes all limits. Later calls of obey() have no effect.
  void lift();
  // Exempts the requests that now wait in passToMds() from the limit. Later requests are limited.
  void releaseMetadata() { ++releases_; }
  // The client's own limits. stats() has the limits that apply.
  [[nodiscard]] RateLimits limits() const { return own_; }
  [[nodiscard]] MoreThrottleStats moreStats() const { return {metadata_.stats(), ofCluster_}; }
  [[nodiscard]] ThrottleStats stats() const {
    return {read_.stats(), write_.stats(), requests_.stats()};
  }
  // If this is false, callers may skip pass() and roomToBuffer().
  [[nodiscard]] bool active() const {
    return own_ != RateLimits{} || ofCluster_.data != RateLimits{};
  }
  [[nodiscard]] bool limitsMetadata() const { return metadata_.rate() != 0; }
  // Waits until a message with `count` requests may be sent to the MDS. Errors: see TokenBucket.
  Task<Result<void>> passToMds(uint64_t count);

  // Waits until one request may be sent, or until the session is lost.
  // Errors: kCanceled if the request moves data, and the task's cancellation flag is set (task.h).
  Task<Result<void>> pass(InodeId file, uint64_t readBytes, uint64_t writeBytes);
  // Waits until a write may add to the buffer. Requires: a Use of the file's write lease.
  Task<void> roomToBuffer(InodeId file);
  // The number of reads of `bytes` each that could be sent without a wait. Read-ahead sends at most
  // this many reads, so it never queues ahead of a read that a program waits for.
  [[nodiscard]] uint64_t spareReads(uint64_t bytes);

 private:
  [[nodiscard]] bool exempt(InodeId file) const;
  void apply();

  Reactor& reactor_;
  LeaseTable& leases_;
  DirtyBudget& budget_;
  const std::function<void()> onProgress_;
  RateLimits own_;
  uint64_t ownMetadata_ = 0;
  ClusterLimits ofCluster_;
  bool lifted_ = false;
  uint64_t releases_ = 0;
  TokenBucket read_, write_, requests_, metadata_;
  WaitLine writers_;  // in roomToBuffer()
};

}  // namespace cairn::client
