// A time series view after a full quota, a timeout or a wrong settings.json.
#include "client/views/kv/sorted_map.h"
#include "client/views/timeseries/open_files.h"
#include "test/sim/timeseries_view.h"

namespace cairn::sim::test {
namespace {

struct FaultyView : SeriesView {
  static constexpr timeseries::Day kToday = kWorldWallStart / 1'000'000 / timeseries::kDayMs;

  explicit FaultyView(Duration requestTimeout = {}, uint64_t logBytes = 64 * kKiB)
      : SeriesView(1, {.osds = 1, .replicas = 1, .clients = 1, .requestTimeout = requestTimeout},
                   {.logs = {.logBytes = logBytes}}) {}

  // Each sample takes about 8 bytes in a block.
  Content noise(const std::string& metric, timeseries::Day day, int64_t samples = 1) {
    Content made;
    for (int64_t i = 0; i < samples; ++i)
      made[metric + '\0'][day * timeseries::kDayMs + i] =
          std::bit_cast<double>(cluster.world.random().next() >> 2);
    return made;
  }
  Content add(Content samples) {
    must(0, database(0).append(batchOf(samples)));
    return samples;
  }
  void compact() { must(0, database(0).compact()); }
  Errc compactionError() {
    const auto done = attempt(0, database(0).compact());
    REQUIRE_FALSE(done);
    return done.error().code;
  }
  // Limits both bytes and inodes; 0 is no limit.
  void setQuota(uint64_t limit) {
    cluster.administer([&](schema::Mutation::Builder m) {
      m.initQuotaSet().setDir(kRootInode.value);
      m.getQuotaSet().setHardBytes(limit);
      m.getQuotaSet().setHardInodes(limit);
    });
  }
  // The OSD stores the data, but its answer is lost. Requires: the log has records.
  void timeOut(Task<Result<void>> write) {
    content(0);  // the write then needs no read
    cluster.world.network().cutOneWay(SimCluster::osdHost(0), SimCluster::clientHost(0));
    REQUIRE_FALSE(attempt(0, std::move(write)));
    cluster.world.network().healAll();
    cluster.world.run(2s);
  }
  Task<Result<void>> write(std::shared_ptr<client::views::OpenItem> input, std::string text) {
    co_return co_await input->write(
        database(0).env().buffers.copyOf(client::views::storage::bytesOf(text)));
  }
};

TEST_CASE("time series: a full quota takes no day that a logged deletion saves from max_size") {
  FaultyView view;
  view.setQuota(0);
  const auto kept = view.add(view.noise("keep", view.kToday - 5, 12'000));
  view.add(view.noise("big", view.kToday - 2, 12'000));
  view.compact();
  view.must(0, view.database(0).remove(1, {view.kToday - 2}));
  view.setSettings(R"({"max_size": "160KiB"})");
  view.setQuota(1);
  CHECK(view.compactionError() == Errc::kQuota);
  view.killMount(0);  // its cache would hide a missing block
  view.setQuota(0);
  view.compact();
  CHECK(view.content(0) == kept);
}

TEST_CASE("time series: days that a full quota has removed go even if retention is raised") {
  FaultyView view;
  view.setQuota(0);
  view.add(view.noise("older", view.kToday - 9));
  view.add(view.noise("old", view.kToday - 5, 12'000));
  view.compact();
  const auto kept = view.add(view.noise("new", view.kToday));
  view.setSettings(R"({"retention": "2d", "rollup_retention": "7d"})");
  view.setQuota(1);
  CHECK(view.compactionError() == Errc::kQuota);
  view.killMount(0);
  REQUIRE_FALSE(view.attempt(0, view.database(0).select({}, {}, SIZE_MAX)));
  view.setQuota(0);
  view.setSettings("{}");
  view.compact();
  CHECK(view.content(0) == kept);
  const auto hours = [&](timeseries::SeriesId series) {
    return view.must(0, view.database(0).store().read([&](auto& reader) {
      return reader.rollups(series, 0, timeseries::kLastDay);
    }));
  };
  CHECK(hours(0).empty());
  CHECK(hours(1).size() == 1);
}

TEST_CASE("time series: an append that has timed out leaves nothing in the log") {
  FaultyView view(1s, client::views::storage::LogLimits().logBytes);
  auto model = view.add(view.noise("first", view.kToday));
  const auto input = timeseries::openInput(view.database(0));
  view.timeOut(view.write(input, std::string(200, 'x') + " 7\n"));
  SUBCASE("a shorter append follows") {
    model.merge(view.add(view.noise("short", view.kToday)));
  }
  SUBCASE("the seal follows") {}
  view.compact();
  CHECK(view.content(0) == model);
  CHECK_FALSE(view.cluster.world.logText().contains("damaged records"));
}

TEST_CASE("shared log: the map of the other views stays readable after a timeout") {
  FaultyView view(1s);
  client::views::storage::Files files(view.cluster.clientEnv(0), view.cluster.fs(0),
                                      view.directory(), {});
  client::views::kv::SortedMap writer(files, {}), reader(files, {});
  view.must(0, writer.refresh());
  view.must(0, writer.append({{"a", "1"}}, {}));
  const client::views::kv::Entries lost{{"b", std::string(200, 'x')}};
  view.timeOut(writer.append(lost, {}));
  for (const char* key : {"c", "d"}) view.must(0, writer.append({{key, "1"}}, {}));
  for (auto* map : {&writer, &reader}) {
    view.must(0, map->refresh());
    CHECK(map->sequence() == 3);
  }
  CHECK(view.cluster.world.await(view.cluster.clientNode(0), files.close()));
}

TEST_CASE("time series: a failed write that is not repeated joins no halves of lines") {
  FaultyView view(1s);
  auto model = view.add(view.noise("first", view.kToday));
  const auto input = timeseries::openInput(view.database(0));
  const int64_t timeMs = view.kToday * timeseries::kDayMs;
  const std::string end = " " + std::to_string(timeMs) + "\n";
  view.must(0, view.write(input, "a 1"));
  bool cut = true;
  SUBCASE("it ends inside a value") {
    view.timeOut(view.write(input, "0" + end + "b 5"));
    view.must(0, view.write(input, "99" + end + "c 3" + end));
  }
  SUBCASE("it ends inside a name") {
    view.timeOut(view.write(input, "0" + end + "b_"));
    view.must(0, view.write(input, "tail 9"));
    view.must(0, view.write(input, "9" + end + "c 3" + end));
  }
  SUBCASE("it ends with a line") {
    cut = false;
    view.timeOut(view.write(input, "0" + end));
    view.must(0, view.write(input, "c 3" + end));
  }
  model[std::string("c") + '\0'][timeMs] = 3;
  CHECK(view.content(0) == model);
  CHECK(input->closeError().has_value() != cut);
}

TEST_CASE("time series: nothing is dropped while settings.json is not valid") {
  FaultyView view;
  client::Filesystem& fs = view.cluster.fs(0);
  view.setSettings(R"({"retention": "7d", "max_series": 1})");
  view.compact();
  view.setSettings(R"({"retention": "1y", "max_series": 1})");  // no process reads these
  bool reported = true;
  SUBCASE("a typo") {
    view.setSettings(R"({"retention": "1y",})");
  }
  SUBCASE("empty") {
    reported = false;
    view.setSettings("");
  }
  SUBCASE("a symbolic link") {
    view.must(0, fs.unlink(view.directory(), timeseries::kSettingsName));
    view.must(0, fs.symlink(view.directory(), timeseries::kSettingsName, "other", {}));
  }
  const auto model = view.add(view.noise("old", view.kToday - 30));
  view.add(view.noise("above_max_series", view.kToday));
  view.compact();
  CHECK(view.content(0) == model);
  CHECK(view.attempt(0, fs.lookup(view.directory(), timeseries::kRefusedName)).has_value() ==
        reported);
  view.setSettings(R"({"retention": "7d", "max_series": 1})");
  view.cluster.world.run(10s);
  CHECK(view.content(0).empty());
}

TEST_CASE("time series: settings that could not be saved outlast a wrong settings.json") {
  FaultyView view;
  timeseries::OwnFiles& own = view.database(0).ownFiles();
  view.setQuota(0);
  view.setSettings(R"({"max_series": 5})");
  view.cluster.world.run(5s);
  view.setQuota(1);
  view.must(0, own.reloadSettings());
  view.setQuota(0);
  view.setSettings("{");
  view.must(0, own.reloadSettings());
  CHECK(own.settings().maxSeries == 5);
}

}  // namespace
}  // namespace cairn::sim::test
