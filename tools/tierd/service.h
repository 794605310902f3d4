// The main loop of cairn-tierd. In each *pass*, the daemon examines the files that a rule or a pin
// covers, plans their moves between pools, and makes these moves. It also reports to the MDS each
// second. If no rule or pin exists, the daemon only sends the reports. One reactor thread.
#pragma once

#include "tools/tierd/heat.h"
#include "tools/tierd/mover.h"
#include "tools/tierd/planner.h"
#include "tools/tierd/walker.h"

namespace cairn::tiering {

class Service {
 public:
  struct Options {
    std::vector<Endpoint> mds;
    Duration interval = 10s;  // time between two passes, unless a file is due earlier
    unsigned sharePercent = 10;
    std::string host = {};
    uint32_t pid = 0;
  };

  // `env` and `stop` must outlive this object.
  Service(Env& env, Event& stop, Options options);
  // Runs until `stop` is set. If the MDS or an OSD fails, waits until it is back.
  Task<void> run();
  // The outcome of the last report.
  [[nodiscard]] const Result<void>& health() const { return health_; }

 private:
  // A file that could not be moved is skipped for a while. The pause grows with each failure.
  struct Setback {
    Duration pause{};
    TimePoint until;
    std::string problem;
  };
  Task<void> report();
  void writeReport(schema::TierReport::Builder out) const;
  Task<void> passes();
  [[nodiscard]] bool outdated() const;
  [[nodiscard]] bool keepsMoving() const;
  Task<Result<void>> loadPolicies();
  Task<Result<void>> plan();
  void moved(const Move& move, const Result<void>& outcome);
  void publishGauges();
  [[nodiscard]] bool mine(InodeId ino) const;

  Env& env_;
  Event& stop_;
  const Options options_;
  const uint64_t id_;
  Link link_;
  Walker walker_;
  Heat heat_;
  Mover mover_;
  Result<void> health_ = fail(Errc::kUnavailable, "starting");
  Event reported_;
  bool crowded_ = false;  // true while a pool is fuller than a rule allows (Rule::highPercent)

  // The last plan, and the policies and cluster state on which it was based.
  Plan plan_;
  std::vector<PlacedPolicy> policies_;
  Link::Cluster plannedFor_;
  bool plannedCrowded_ = false;
  WallNs passNs_ = 0, dueNs_ = kNever;
  TimePoint planned_{}, fullWalkDue_{}, lastMove_{};
  Duration walkTook_{}, fullWalkTook_{};

  uint64_t passCount_ = 0, files_ = 0;
  uint64_t& lostCopies_;
  std::map<PoolId, Amount> moved_;
  std::map<InodeId, Setback> setbacks_;
};

}  // namespace cairn::tiering
