#include "test/sim/timeseries_view.h"

#include "client/views/views.h"

namespace cairn::sim::test {

SeriesView::SeriesView(uint64_t seed, ClusterOptions options, timeseries::Geometry geometry)
    : cluster(seed, options), geometry_(geometry), databases_(options.clients) {
  for (size_t i = 0; i < databases_.size(); ++i) cluster.mount(i);
  client::Filesystem& fs = cluster.fs(0);
  directory_ = must(0, fs.mkdir(kRootInode, "ts", 0755, {})).ino;
  must(0, fs.setxattr(directory_, std::string(client::kViewMark), "timeseries 2", 0, false));
  state_ = must(0, fs.mkdir(directory_, ".cairn", 0700, {})).ino;
  for (size_t i = 0; i < databases_.size(); ++i) open(i);
}

SeriesView::~SeriesView() {
  for (size_t i = 0; i < databases_.size(); ++i) abandon(i);
  cluster.killMounts();
}

void SeriesView::open(size_t mount) {
  databases_[mount] = std::make_unique<timeseries::Database>(
      cluster.clientEnv(mount), cluster.fs(mount), directory_, state_, client::Maker{}, geometry_);
}

void SeriesView::abandon(size_t mount) {
  if (!databases_[mount]) return;
  SimNode& node = cluster.clientNode(mount);
  cluster.world.kill(node);
  CHECK(cluster.world.await(node, cluster.fs(mount).abandon()));
  CHECK(cluster.world.drain(node));
  CHECK(cluster.world.await(node, database(mount).close()));
  databases_[mount].reset();
}

void SeriesView::killMount(size_t mount) {
  abandon(mount);
  cluster.killMount(mount);
  cluster.mount(mount);
  open(mount);
}

void SeriesView::losePower() {
  for (const std::string& host : cluster.daemonHosts()) cluster.world.powerOff(host);
  for (size_t i = 0; i < databases_.size(); ++i) abandon(i);
  cluster.losePower();
  cluster.startDaemons();
  for (size_t i = 0; i < databases_.size(); ++i) {
    cluster.mount(i);
    open(i);
  }
}

timeseries::Batch SeriesView::batchOf(const Content& content) {
  timeseries::Batch batch;
  for (const auto& [name, samples] : content)
    for (const auto& [timeMs, value] : samples) batch.add(name, timeMs, value);
  return batch;
}

SeriesView::Content SeriesView::contentOf(const std::vector<timeseries::Selected>& selected) {
  Content content;
  for (const auto& [name, points] : selected) {
    CHECK_MESSAGE(!content.contains(name), "one name has two numbers");
    auto& samples = content[name];
    for (const auto [timeMs, value] : points) samples.emplace_hint(samples.end(), timeMs, value);
    CHECK(samples.size() == points.size());
    CHECK(std::ranges::is_sorted(points, {}, &timeseries::Point::timeMs));
  }
  return content;
}

SeriesView::Content SeriesView::content(size_t mount) {
  return contentOf(must(mount, database(mount).select({}, {}, SIZE_MAX)));
}

void SeriesView::setSettings(std::string json) {
  client::views::storage::Files files(cluster.clientEnv(0), cluster.fs(0), directory_, {});
  CHECK(attempt(0, files.replace(timeseries::kSettingsName, std::move(json))));
  CHECK(cluster.world.await(cluster.clientNode(0), files.close()));
}

}  // namespace cairn::sim::test
