// One time series view in a simulated cluster, opened by every mount. Call its functions from the
// body of the test, not from a simulated task.
#pragma once

#include <doctest/doctest.h>

#include "client/views/timeseries/database.h"
#include "test/sim/sim_cluster.h"

namespace cairn::sim::test {

namespace timeseries = client::views::timeseries;

class SeriesView {
 public:
  using Content = std::map<timeseries::SeriesName, std::map<int64_t, double>>;

  SeriesView(uint64_t seed, ClusterOptions options, timeseries::Geometry geometry);
  ~SeriesView();

  SimCluster cluster;

  [[nodiscard]] timeseries::Database& database(size_t mount) { return *databases_[mount]; }
  [[nodiscard]] InodeId directory() const { return directory_; }
  template <class T>
  Result<T> attempt(size_t mount, Task<Result<T>> task) {
    auto result = cluster.world.await(cluster.clientNode(mount), std::move(task));
    REQUIRE_MESSAGE(result, "the operation does not end");
    return std::move(*result);
  }
  template <class T>
  T must(size_t mount, Task<Result<T>> task) {
    auto result = attempt(mount, std::move(task));
    REQUIRE_MESSAGE(result, result.error().text());
    return std::move(result).value();
  }

  static timeseries::Batch batchOf(const Content& content);
  static Content contentOf(const std::vector<timeseries::Selected>& selected);
  Content content(size_t mount);
  void setSettings(std::string json);
  // When killMount() or losePower() returns, the cluster is running and the view is open again.
  void killMount(size_t mount);
  void losePower();

 private:
  void open(size_t mount);
  void abandon(size_t mount);

  const timeseries::Geometry geometry_;
  InodeId directory_, state_;
  std::vector<std::unique_ptr<timeseries::Database>> databases_;
};

}  // namespace cairn::sim::test
