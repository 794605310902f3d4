// Tiering in a simulated cluster. TierAdmin acts as an administrator. SimTierd acts as cairn-tierd.
// Use both from the test's body, not from a coroutine. Destroy each TierAdmin and SimTierd before
// destroying the cluster.
#pragma once

#include <doctest/doctest.h>

#include "test/sim/sim_cluster.h"
#include "tools/tierd/service.h"

namespace cairn::sim::test {

// Runs `task` to its end and returns its value. The test fails if the task fails or hangs.
template <class T>
T succeeded(SimNode& node, Task<Result<T>> task) {
  auto result = node.world().await(node, std::move(task));
  REQUIRE_MESSAGE(result.has_value(), "it hangs");
  REQUIRE_MESSAGE(result->has_value(), result->error().text());
  if constexpr (!std::is_void_v<T>) return std::move(**result);
}

class TierAdmin {
 public:
  explicit TierAdmin(SimCluster& cluster);
  ~TierAdmin();

  // Creates a pool with two copies or, if `striped`, with a 2+1 erasure code. The pool uses the
  // OSDs of the device class `on`, or all OSDs if `on` is empty.
  PoolId makePool(const char* name, bool striped, std::optional<schema::DeviceClass> on = {});
  void setRule(InodeId dir, const tiering::Rule& rule);
  // Pins the inode to `pool` for an hour. May fail while the MDS is down. The inode's layout, which
  // chooses the pool for new data, stays unchanged. Only a permanent pin would set the layout to
  // `pool`.
  Result<void> pin(InodeId ino, PoolId pool);
  // copy() begins a move of the file's first chunk, copies the data, and returns the move's id.
  // finish() completes that move.
  uint64_t copy(InodeId ino, PoolId pool);
  Errc finish(uint64_t move);
  // How full the pool is.
  double percent(PoolId pool);
  // The problems that the cairn-tierd daemons report, joined into one string.
  std::string problems();

  SimNode& node;
  Env env;
  tiering::Link link;

 private:
  SimCluster& cluster_;
};

// A simulated cairn-tierd. The constructor starts it; the destructor kills it as SIGKILL would.
class SimTierd {
 public:
  explicit SimTierd(SimCluster& cluster, unsigned sharePercent = 100);
  ~SimTierd();
  [[nodiscard]] uint64_t movedBytes(const char* pool);

 private:
  SimNode& node_;
  Env env_;
  Event stop_;
  tiering::Service service_;
};

}  // namespace cairn::sim::test
