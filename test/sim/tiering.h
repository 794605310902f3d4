// Tiering in a simulated cluster: an administrator, and cairn-tierd. Call from the test's main
// flow, like SimCluster. Destroy objects of both classes before the cluster.
#pragma once

#include <doctest/doctest.h>

#include "test/sim/sim_cluster.h"
#include "tools/tierd/service.h"

namespace cairn::sim::test {

// Runs `task` to its end, which must be a success.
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

  // Creates a pool with two copies or a 2+1 code. Without a class it uses all OSDs.
  PoolId makePool(const char* name, bool striped, std::optional<schema::DeviceClass> on = {});
  void setRule(InodeId dir, const tiering::Rule& rule);
  // Pins for an hour: a permanent pin would also change the layout. May fail while the MDS is down.
  Result<void> pin(InodeId ino, PoolId pool);
  // Move the file's first chunk in two steps: copy() begins the move and copies, finish() ends it.
  uint64_t copy(InodeId ino, PoolId pool);
  Errc finish(uint64_t move);
  // How full the pool is.
  double percent(PoolId pool);
  // The problems of all daemons, in one text.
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
