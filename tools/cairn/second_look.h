// Rechecks the *findings* of `cairn fsck`: the problems that it has found with chunks. The daemons
// are queried at different times. So on a busy cluster, many chunks look wrong only because they
// are being deleted or moved.
//
// The recheck first sleeps for 6 s, so that the mutations and removals in flight can end. A finding
// is then confirmed if the problem is still there, and the chunk's placement group did not change
// during the recheck.
#pragma once

#include <vector>

#include "common/base/env.h"
#include "common/reactor/task.h"
#include "tools/cairn/chunk_findings.h"

namespace cairn::tools {

class SecondLook {
 public:
  // The queries to the cluster.
  class Witnesses {
   public:
    virtual ~Witnesses() = default;
    virtual Task<Result<ClusterMap>> map() = 0;
    // Queries the daemons again. True if they still show the problem that `finding` describes.
    virtual Task<Result<bool>> stands(const ClusterMap& map, const Finding& finding) = 0;
  };
  // `env` and `witnesses` must outlive this object.
  SecondLook(Env& env, Witnesses& witnesses) : env_(env), witnesses_(witnesses) {}

  // Queues a finding for the recheck. The queue has no limit of its own; only look() empties it.
  // Call look() whenever many() is true, and once more after the last finding.
  void suspect(Finding finding) {
    if (!more_) suspects_.push_back(std::move(finding));
  }
  [[nodiscard]] bool many() const { return suspects_.size() >= kMost; }
  // Rechecks the queued findings. Takes about 6 s, or about half a minute if placement groups keep
  // changing or daemons do not answer. If a finding is still undecided after that time, its
  // `trouble` becomes Trouble::kUnclear.
  Task<Result<void>> look();

  // The confirmed findings, and those that became kUnclear.
  [[nodiscard]] std::vector<Finding>& standing() { return standing_; }
  // True if standing() was cut off after its first kMost findings.
  [[nodiscard]] bool more() const { return more_; }

  static constexpr size_t kMost = 10'000;

 private:
  Task<Result<void>> lookOnce(bool last);

  Env& env_;
  Witnesses& witnesses_;
  std::vector<Finding> suspects_, standing_;
  bool more_ = false;
};

}  // namespace cairn::tools
