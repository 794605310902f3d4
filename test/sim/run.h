// Random workloads on a whole cluster, and the checks common to all scenarios: the workload makes
// progress, and the cluster is consistent once all work has ended.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "test/sim/cluster_checks.h"
#include "test/sim/shared_blocks.h"
#include "test/sim/shared_files.h"
#include "test/sim/sim_cluster.h"
#include "test/sim/worker.h"

namespace cairn::sim::test {

// A workload that runs while faults are injected.
class Load {
 public:
  virtual ~Load() = default;
  Load(const Load&) = delete;
  Load& operator=(const Load&) = delete;

  SimCluster& cluster;

  // Runs the simulation for `duration`. Returns false once the workload has finished or failed.
  bool go(Duration duration);
  // True if the workload has finished or failed.
  [[nodiscard]] bool over() const { return done() || !failure().empty(); }
  // Runs the simulation until the workload has finished.
  void finish();
  // Fails the test if the workload has recorded a failure.
  void judge() const;

 protected:
  explicit Load(SimCluster& c) : cluster(c) {}
  void mountAll();
  void unmountAll();
  // Waits until the cluster's background work has ended. Then checks the MDS's state, the copies on
  // the OSDs, and the stores. Stops the daemons. Requires: no mount is left.
  void checkAtRest(Equality equality);

 private:
  [[nodiscard]] virtual bool done() const = 0;
  [[nodiscard]] virtual const std::string& failure() const = 0;
};

// Simulated applications (worker.h) on two mounts. Each worker has a directory of its own.
class Run : public Load {
 public:
  Run(uint64_t seed, ClusterOptions options);

  // Starts all workers. Each runs `steps` operations.
  void begin(uint64_t steps);
  // Compares each worker's directory with the contents that the worker expects there.
  void verify();
  // Remounts after the mounts were killed. Also releases the workers' lock, in case a killed worker
  // held it. (A worker takes that lock with mkdir, and releases it with rmdir.)
  void mountAgain();
  void check(Equality equality);

  [[nodiscard]] size_t workers() const { return workers_.size(); }
  [[nodiscard]] const Worker& worker(size_t i) const { return *workers_[i]; }
  [[nodiscard]] uint64_t operations() const { return shared_.operations; }

 private:
  static constexpr size_t kWorkers = 4;
  static size_t mountOf(size_t worker) { return worker % 2; }
  [[nodiscard]] bool done() const override;
  [[nodiscard]] const std::string& failure() const override { return shared_.failure; }

  SeededRandom random_;
  Shared shared_;
  std::vector<std::unique_ptr<Worker>> workers_;  // must outlive cluster_, which runs their tasks
  SimCluster cluster_;
};

// Simulated applications (agents) run on two mounts, and all work on the same files.
class SharedRun : public Load {
 public:
  SharedRun(uint64_t seed, ClusterOptions options);

  void begin(uint64_t steps);
  void check(Equality equality);

 private:
  [[nodiscard]] bool done() const override { return shared_.done(); }
  [[nodiscard]] const std::string& failure() const override { return shared_.failure(); }

  SharedFiles shared_;
  SimCluster cluster_;
};

// Agents run on all mounts, and all work on the same blocks.
class BlocksRun : public Load {
 public:
  BlocksRun(uint64_t seed, ClusterOptions options, SharedBlocks::Options how);

  void begin(uint64_t steps);
  // Kills a random mount while its operations are in flight, and mounts it again. Each of its
  // agents then runs `steps` operations.
  void killMount(uint64_t steps);
  // Remounts after all mounts have died, and checks that all durable writes survived.
  void mountAgain();
  void check(Equality equality);

  [[nodiscard]] uint64_t refused() const { return shared_.refused(); }

 private:
  static constexpr size_t kAgents = 6;
  void beginOn(size_t mount, uint64_t steps);
  void verify(bool crashed);
  [[nodiscard]] bool done() const override { return shared_.done(); }
  [[nodiscard]] const std::string& failure() const override { return shared_.failure(); }

  SharedBlocks shared_;
  SimCluster cluster_;
};

}  // namespace cairn::sim::test
