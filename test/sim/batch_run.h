// A small cluster whose three mounts run PathSteps below one directory.
#pragma once

#include <doctest/doctest.h>

#include <set>

#include "client/core/kernel_cache.h"
#include "test/sim/failures.h"
#include "test/sim/path_steps.h"

namespace cairn::sim::test {

// Mounts 0 and 1 have the option `batch`. Mount 2 does not, so it shows the results of the MDS's
// own operations.
class BatchRun : public Load {
 public:
  static constexpr size_t kPlain = 2;
  static constexpr ClusterOptions kUsual{.osds = 2, .replicas = 2, .clients = 3, .batching = 2};
  explicit BatchRun(uint64_t seed, ClusterOptions options = kUsual)
      : Load(cluster_), cluster_(seed, options) {
    mountAll();
    for (size_t m = 0; m <= kPlain; ++m) cluster.fs(m).onSessionLost = [this] { ++lostSessions; };
    cluster.fs(0).kernelCache().hasInode = [](InodeId) { return false; };  // for Remove.keep
    top = value(0, cluster.fs(0).mkdir(kRootInode, "top", 0755, {})).ino;
  }

  template <class T>
  Result<T> result(size_t m, Task<Result<T>> task) {
    auto ended = cluster.world.await(cluster.clientNode(m), std::move(task));
    REQUIRE_MESSAGE(ended.has_value(), "the operation hangs");
    return std::move(*ended);
  }
  template <class T>
  T value(size_t m, Task<Result<T>> task) {
    auto ended = result(m, std::move(task));
    REQUIRE_MESSAGE(ended.has_value(), ended.error().text());
    return std::move(*ended);
  }
  Errc take(size_t m, const PathStep& step, InodeId in = {}) {
    const auto done = result(m, counted(m, in ? in : top, step));
    return done ? Errc::kOk : done.error().code;
  }
  // Takes the steps on mount 0.
  void must(const std::vector<PathStep>& steps) {
    for (const PathStep& step : steps) REQUIRE_MESSAGE(take(0, step) == Errc::kOk, step.path);
  }
  std::string tree(size_t m, TreeFacts facts = TreeFacts::kContents, InodeId of = {}) {
    return value(m, describeTree(cluster.fs(m), of ? of : top, facts));
  }
  void startAgent(size_t m, int bursts) {
    ++agents_;
    cluster.clientNode(m).spawn(agent(m, bursts));
  }
  void check(size_t expectedLosses = 0) {
    CHECK(lostSessions == expectedLosses);
    CHECK(readOnlyErrors == 0);
    unmountAll();
    checkAtRest(Equality::kBelowSize);
  }

  InodeId top;
  size_t instant = 0;       // changes that waited for no server
  size_t instantNames = 0;  // changes of names that waited for no server; needs `batch`
  size_t lostSessions = 0;
  size_t readOnlyErrors = 0;  // of the agents; a test that expects some resets this count

 private:
  Task<Result<void>> counted(size_t m, InodeId in, PathStep step) {
    const TimePoint start = cluster.world.now();
    const auto done = co_await takeStep(cluster.clientEnv(m), cluster.fs(m), in, step);
    if (done && step.kind < PathStep::kList && cluster.world.now() - start < 20us) {
      ++instant;
      if (step.kind <= PathStep::kRmdir && step.kind != PathStep::kWrite) ++instantNames;
    }
    co_return done;
  }
  // Runs bursts of random steps on mount `m`. All agents begin their bursts at about the same time.
  // Delegations resume in the pauses between the bursts.
  Task<void> agent(size_t m, int bursts) {
    SimWorld& world = cluster.world;
    Env& env = cluster.clientEnv(m);
    for (; bursts > 0; --bursts) {
      co_await sleepFor(
          env.reactor, 1200ms - world.elapsed() % 1200ms + upTo(world, m == kPlain ? 100ms : 20ms));
      for (uint64_t left = world.chance(m == 0 ? 0.9 : 0.3) ? 40 : 0; left > 0; --left) {
        const auto done = co_await counted(m, top, randomStep(world.random()));
        using enum Errc;
        const std::set usual{kNotFound, kExists, kNotDirectory, kIsDirectory,
                             kNotEmpty, kStale,  kLoop,         kPermission};
        if (!done && done.error().code == kReadOnly)
          ++readOnlyErrors;
        else if (!done && !usual.contains(done.error().code))
          failure_ = done.error().text();
      }
    }
    --agents_;
  }
  [[nodiscard]] bool done() const override { return agents_ == 0; }
  [[nodiscard]] const std::string& failure() const override { return failure_; }

  size_t agents_ = 0;
  std::string failure_;
  SimCluster cluster_;
};

}  // namespace cairn::sim::test
