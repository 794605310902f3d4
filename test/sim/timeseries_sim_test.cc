// A time series view against a model. Its logs and blocks are tiny, so that failures meet rotation
// and compaction.
#include "client/views/timeseries/names.h"
#include "client/views/timeseries/open_files.h"
#include "test/sim/seeds.h"
#include "test/sim/timeseries_view.h"

namespace cairn::sim::test {
namespace {

using timeseries::Database;
using timeseries::dayOf;
using timeseries::kDayMs;
using timeseries::kHourMs;
using Samples = SeriesView::Content;

constexpr int64_t kMidnightMs = kWorldWallStart / 1'000'000;
constexpr size_t kSeriesWriters = 3;
constexpr timeseries::Geometry kTinyLogs{.logs = {.logBytes = 4 * kKiB}};

std::string seriesNamed(const std::string& metric, uint64_t host) {
  return metric + '\0' + "host" + '\0' + std::to_string(host) + '\0';
}

// Sets the wall clocks of the MDS and of the first mount, and waits for a keepalive.
void setClocks(SeriesView& view, Duration mds, Duration mount) {
  view.cluster.mdsNode().reactor().simClock().setWallOffset(mds);
  view.cluster.clientNode(0).reactor().simClock().setWallOffset(mount);
  view.cluster.world.run(5s);
}

Task<Result<void>> removeDay(Database& database, std::string name, timeseries::Day day) {
  auto series = co_await database.store().read(
      [&](auto& reader) { return reader.find(timeseries::seriesPath(name)); });
  CO_TRY(series);
  if (*series) CO_TRY(co_await database.remove(**series, {day}));
  co_return Result<void>{};
}

// Writes to series of its own, and at times of its own to series that all writers share. So the
// model does not depend on the order of the writers. A step that has failed is repeated.
struct SeriesWriter {
  size_t number;
  uint64_t seed;
  Samples own = {}, shared = {};
  uint64_t steps = 0;
  bool running = false;

  Task<Result<void>> step(Database& database) {
    SeededRandom random(seed + steps);
    const std::string metric = "own" + std::to_string(number);
    const auto someTime = [&] {
      return kMidnightMs + static_cast<int64_t>(random.below(40) * 60'000 + number) - 1'200'000;
    };
    if (random.chance(1, 4)) {
      const std::string name = seriesNamed(metric, random.below(4));
      const timeseries::Day day = dayOf(someTime());
      CO_TRY(co_await removeDay(database, name, day));
      std::erase_if(own[name], [day](const auto& sample) { return dayOf(sample.first) == day; });
      if (own[name].empty()) own.erase(name);
    } else if (random.chance(1, 5)) {
      auto found = co_await database.select({{.label = "__name__", .value = metric, .pattern = {}}},
                                            {}, SIZE_MAX);
      CO_TRY(found);
      CHECK(SeriesView::contentOf(*found) == own);
    } else if (random.chance(1, 12)) {
      CO_TRY(co_await database.compact());
    } else {
      Samples fresh;
      fresh[seriesNamed(metric, random.below(4))][someTime()] = static_cast<double>(steps);
      auto& samples = fresh[seriesNamed("shared", steps / 8 + random.below(2))];
      for (int i = 0; i < 14; ++i)
        samples[someTime()] = static_cast<double>(random.below(1000)) / 7;
      CO_TRY(co_await database.append(SeriesView::batchOf(fresh)));
      for (const auto& [name, written] : fresh)
        for (const auto& [timeMs, value] : written)
          (name.starts_with(metric) ? own : shared)[name][timeMs] = value;
    }
    ++steps;
    co_return Result<void>{};
  }

  Task<void> run(Database& database, uint64_t until) {
    for (bool good = true; good && steps < until;) {
      const auto done = co_await step(database);
      good = done.has_value();
      if (!good) CHECK_MESSAGE(done.error().code != Errc::kCorrupt, done.error().text());
    }
    running = false;
  }
};

void checkSeriesFiles(SeriesView& view, size_t mount, const Samples& model) {
  CHECK(view.content(mount) == model);
  timeseries::Store& store = view.database(mount).store();
  for (const auto& [name, samples] : model) {
    const auto lines = [&](const std::string& leaf) {
      const auto path = timeseries::TreePath::parse(timeseries::seriesPath(name) + leaf).value();
      return view.must(mount, store.read([&](auto& reader) { return linesOf(reader, path, 0); }));
    };
    CHECK(lines("/latest").points ==
          timeseries::Points{{samples.rbegin()->first, samples.rbegin()->second}});
    double expected = 0, rolledUp = 0;  // the last hour of 2024
    for (const auto& [timeMs, value] : samples) expected += timeMs < kMidnightMs ? value : 0;
    for (const auto& hour : lines("/1h/2024").rollups)
      rolledUp += hour.figures[timeseries::Rollup::kSum];
    CHECK(rolledUp == expected);
  }
}

TEST_CASE("time series: acknowledged changes survive kills, stops and power cuts") {
  forSeeds(2, [](uint64_t seed) {
    constexpr uint64_t kSteps = 60;
    std::vector<SeriesWriter> writers;
    for (size_t i = 0; i < kSeriesWriters; ++i)
      writers.push_back({i, (seed * kSeriesWriters + i) << 16});
    SeriesView view(seed, {.osds = 2, .replicas = 2, .clients = kSeriesWriters}, kTinyLogs);
    SimWorld& world = view.cluster.world;
    const auto runUpTo = [&](uint64_t steps) {
      for (SeriesWriter& writer : writers)
        if (!std::exchange(writer.running, true))
          view.cluster.clientNode(writer.number)
              .spawn(writer.run(view.database(writer.number), steps));
    };
    const auto idle = [&] { return std::ranges::none_of(writers, &SeriesWriter::running); };
    for (uint64_t round = 1; round <= 6; ++round) {
      runUpTo(kSteps * round / 6);
      const SeriesWriter& victim = writers[world.random().below(kSeriesWriters)];
      const uint64_t at = victim.steps + 1 + world.random().below(8);
      REQUIRE(world.runUntil([&] { return victim.steps >= at || !victim.running; }, 5min));
      world.run(std::chrono::microseconds(world.random().below(20'000)));
      if (round % 3 == 0) {
        view.losePower();
      } else if (round % 3 == 1) {
        view.killMount(victim.number);
      } else {
        world.pause(view.cluster.clientNode(victim.number));
        world.run(10s);
        world.resume(view.cluster.clientNode(victim.number));
        REQUIRE(world.runUntil(idle, 5min));
      }
    }
    runUpTo(kSteps);
    REQUIRE(world.runUntil(idle, 5min));
    Samples model;
    for (SeriesWriter& writer : writers) {
      REQUIRE(writer.steps == kSteps);
      model.merge(writer.own);
      for (auto& [name, samples] : writer.shared) model[name].merge(samples);
    }
    checkSeriesFiles(view, 0, model);
    view.must(1, view.database(1).compact());
    checkSeriesFiles(view, 2, model);
  });
}

TEST_CASE("time series: a compactor that was stopped does not undo the work of the next one") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, kTinyLogs);
  SimWorld& world = view.cluster.world;
  Samples model;
  const auto write = [&](size_t mount) {
    Samples fresh{{seriesNamed("up", model.size()), {{kMidnightMs, 1}}}};
    view.must(mount, view.database(mount).append(SeriesView::batchOf(fresh)));
    model.merge(fresh);
  };
  write(0);
  const TimePoint start = world.now();
  view.must(0, view.database(0).compact());
  const Duration whole = world.now() - start;
  const auto stops = static_cast<int>(numberOf("CAIRN_SEEDS").value_or(6));
  for (int stop = 1; stop <= stops; ++stop) {
    write(0);
    const auto late = view.cluster.clientNode(0).start(view.database(0).compact());
    world.run(whole * stop / stops);
    world.pause(view.cluster.clientNode(0));
    write(1);
    view.must(1, view.database(1).compact());
    world.resume(view.cluster.clientNode(0));
    REQUIRE(world.runUntil([&] { return late->has_value(); }, 1min));
    CHECK(view.content(0) == model);
  }
}

TEST_CASE("time series: a writer revives a series whose name has left the index") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, kTinyLogs);
  const Samples lone{{seriesNamed("lone", 0), {{kMidnightMs, 1}}}};
  Samples model = lone;
  view.must(0, view.database(0).append(SeriesView::batchOf(lone)));
  view.must(1, removeDay(view.database(1), lone.begin()->first, dayOf(kMidnightMs)));
  for (uint64_t log = 0; log <= kTinyLogs.logs.maxLogs; ++log) {
    Samples fresh{{seriesNamed("up", log), {{kMidnightMs, 1}}}};
    view.must(1, view.database(1).append(SeriesView::batchOf(fresh)));
    view.must(1, view.database(1).compact());
    model.merge(fresh);
  }
  CHECK_FALSE(view.must(
      1, view.database(1).store().read([](auto& reader) { return reader.find("lone/host=0"); })));
  view.must(0, view.database(0).append(SeriesView::batchOf(lone)));
  CHECK(view.content(1) == model);
}

TEST_CASE("time series: a sample of an expiring day is refused or reaches the roll-ups") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, {.logs = {.logBytes = 64 * kKiB}});
  int64_t accepted = 0;
  const auto write = [&] {
    const Samples late{{seriesNamed("up", 0), {{kMidnightMs - 9 * kDayMs + accepted, 1}}}};
    const bool taken = view.must(0, view.database(0).append(SeriesView::batchOf(late))).count == 0;
    accepted += taken ? 1 : 0;
    return taken;
  };
  view.setSettings(R"({"retention": "1d"})");
  REQUIRE(write());
  const auto compacted = view.cluster.clientNode(1).start(view.database(1).compact());
  while (!compacted->has_value()) write();
  CHECK_FALSE(write());
  view.must(1, view.database(1).compact());
  CHECK(view.content(1).empty());
  const auto hours = view.must(1, view.database(1).store().read([](auto& reader) {
    return reader.rollups(0, 0, timeseries::kLastDay);
  }));
  CHECK(accepted > 1);
  CHECK(hours.at(0).figures[timeseries::Rollup::kCount] == accepted);
}

TEST_CASE("time series: one wrong clock drops no sample and closes no day") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, kTinyLogs);
  view.setSettings(R"({"retention": "1d"})");
  Samples model;
  const auto writeAndCompact = [&] {
    Samples fresh{{seriesNamed("up", model.size()), {{kMidnightMs, 1}}}};
    CHECK(view.must(1, view.database(1).append(SeriesView::batchOf(fresh))).count == 0);
    model.merge(fresh);
    view.must(0, view.database(0).compact());
  };
  setClocks(view, 0h, 72h);
  writeAndCompact();
  setClocks(view, 72h, 0h);
  writeAndCompact();
  CHECK(view.content(1) == model);
  setClocks(view, 72h, 72h);
  writeAndCompact();
  CHECK(view.content(1).empty());
}

TEST_CASE("time series: compact() erases and expires beside a busy writer, and ends") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, kTinyLogs);
  Database& database = view.database(1);
  const timeseries::Day yesterday = dayOf(kMidnightMs) - 1;
  Samples past{{seriesNamed("old", 0), {{kMidnightMs - 9 * kDayMs, 1}}}};
  // One deleted series of 16 is too little for a compaction in the background.
  for (uint64_t host = 0; host < 16; ++host) past[seriesNamed("up", host)][kMidnightMs - 1] = 1;
  view.must(1, database.append(SeriesView::batchOf(past)));
  view.must(1, database.compact());
  view.must(1, removeDay(database, seriesNamed("up", 0), yesterday));
  view.setSettings(R"({"retention": "5d"})");
  const Samples busy{{seriesNamed("busy", 0), {{kMidnightMs, 1}}}};
  timeseries::Store& store = database.store();
  const auto compacted = view.cluster.clientNode(1).start(database.compact());
  for (int writes = 0; !compacted->has_value(); ++writes) {
    REQUIRE(writes < 200);
    view.must(1, database.append(SeriesView::batchOf(busy)));
    if (const auto log = view.attempt(1, store.log.openLog()))
      view.must(1, store.log.seal(*log));  // as if the log were full
  }
  REQUIRE(**compacted);
  const timeseries::Catalog& catalog = store.catalog();
  CHECK(catalog.firstRawDay == yesterday - 7);
  CHECK(catalog.days.at(yesterday).windows.begin()->second.front().columns == 15);
  CHECK(catalog.days.at(yesterday).rollups.deleted.isEmpty());
}

TEST_CASE("time series: compact() ends above max_size beside steady deletions") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, kTinyLogs);
  Database& database = view.database(1);
  timeseries::Store& store = database.store();
  constexpr uint64_t kHosts = 60;
  Samples today;
  // With many runs, a purge takes longer than the next deletion.
  for (uint64_t host = 0; host < kHosts; ++host)
    for (int64_t hour = 0; hour < 24; hour += 2)
      today[seriesNamed("up", host)][kMidnightMs + hour * kHourMs] = 1;
  view.must(1, database.append(SeriesView::batchOf(today)));
  view.must(1, database.compact());
  view.setSettings(R"({"max_size": "1KiB"})");
  uint64_t removed = 0;
  const auto removeOne = [&] {
    REQUIRE(removed < kHosts - 1);
    view.must(1, removeDay(database, seriesNamed("up", removed++), dayOf(kMidnightMs)));
    view.must(1, store.refresh());
    view.must(1, store.log.seal(store.log.position().log));  // as if the log were full
    view.must(1, store.refresh());
  };
  // A writer that runs out of logs sleeps, and the pass would end meanwhile.
  const auto caughtUp = [&] { return store.catalog().firstLog + 1 >= store.log.position().log; };
  for (int call = 0; call < 2; ++call) {  // the second call meets a background pass
    removeOne();
    const auto compacted = view.cluster.clientNode(1).start(database.compact());
    while (!compacted->has_value()) {
      removeOne();
      REQUIRE(view.cluster.world.runUntil(caughtUp, 1min));
    }
    REQUIRE(**compacted);
  }
}

TEST_CASE("time series: max_size drops no day for the names of removed series") {
  SeriesView view(1, {.osds = 1, .replicas = 1}, {.logs = {.logBytes = 64 * kKiB}});
  Database& database = view.database(1);
  const auto addJunk = [&](int64_t timeMs) {
    Samples junk;
    while (junk.size() < 30) {
      std::string metric = "junk";
      while (metric.size() < 1900) metric += std::to_string(view.cluster.world.random().next());
      for (int host = 0; host < 2; ++host) junk[seriesNamed(metric, host)][timeMs] = 1;
    }
    view.must(0, view.database(0).append(SeriesView::batchOf(junk)));
    return junk;
  };
  Samples model;
  for (int64_t day = 1; day <= 3; ++day)
    model[seriesNamed("up", 0)][kMidnightMs - day * kDayMs] = 1;
  view.must(0, view.database(0).append(SeriesView::batchOf(model)));
  const Samples junk = addJunk(kMidnightMs);
  for (const auto& [name, samples] : junk)
    view.must(1, removeDay(database, name, dayOf(kMidnightMs)));
  view.must(1, database.compact());
  REQUIRE(database.store().catalog().sizeBytes() > 16 * kKiB);
  view.setSettings(R"({"max_size": "16KiB"})");
  view.must(1, database.compact());
  CHECK(view.content(1) == model);
  CHECK(database.store().catalog().sizeBytes() < 4 * kKiB);

  // The other mount has cached the number of this series.
  const Samples revived{*junk.begin()};
  view.must(0, view.database(0).append(SeriesView::batchOf(revived)));
  model.insert(*junk.begin());
  CHECK(view.content(1) == model);

  // The names of live series count.
  addJunk(kMidnightMs);
  view.must(1, database.compact());
  CHECK_FALSE(view.content(1).contains(seriesNamed("up", 0)));
}

// Each of these series takes about 2 KiB in the index.
Samples longNames(SeriesView& view, size_t count) {
  Samples junk;
  while (junk.size() < count) {
    std::string metric = "junk";
    while (metric.size() < 1900) metric += std::to_string(view.cluster.world.random().next());
    junk[seriesNamed(metric, 0)][kMidnightMs] = 1;
  }
  return junk;
}

// fillPool() needs files that take exactly their size.
ClusterOptions poolToFill() {
  return {.osds = 1, .replicas = 1, .clients = 1, .storeBytes = 48 * kMiB, .compresses = false};
}

// Leaves about 256 KiB free. makeRoom() frees 4 MiB more.
void fillPool(SeriesView& view) {
  auto& files = view.database(0).store().files;
  view.must(0, files.replace("spare", std::string(256 * kKiB, 'x')));
  size_t fillers = 0;
  for (const size_t size : {kMiB, 64 * kKiB, 64 * kKiB}) {
    view.cluster.world.run(10s);  // removed files give up their room
    while (
        view.attempt(0, files.replace("filler" + std::to_string(fillers), std::string(size, 'x'))))
      ++fillers;
  }
  view.must(0, files.remove("spare"));
  view.cluster.world.run(10s);
}

void makeRoom(SeriesView& view) {
  for (size_t i = 0; i < 4; ++i)
    view.must(0, view.database(0).store().files.remove("filler" + std::to_string(i)));
  view.cluster.world.run(30s);
}

TEST_CASE("time series: an index merge that has filled the pool is put off") {
  SeriesView view(1, poolToFill(), {.logs = {.logBytes = 4 * kMiB}});
  Database& database = view.database(0);
  timeseries::Store& store = database.store();
  view.must(0, database.append(SeriesView::batchOf(longNames(view, 560))));
  view.must(0, database.compact());
  view.must(0, database.append(SeriesView::batchOf(longNames(view, 600))));
  view.must(0, store.files.replace("table", std::string(kMiB, 'x')));
  fillPool(view);
  view.must(0, store.files.remove("table"));  // room for the log's table, but not for a merge
  view.cluster.world.run(10s);
  view.must(0, store.refresh());
  view.must(0, store.log.seal(store.log.position().log));
  view.setSettings(R"({"retention": "5d"})");
  view.cluster.world.run(20s);
  REQUIRE(store.catalog().index.size() == 2);
  makeRoom(view);
  CHECK(store.catalog().index.size() == 2);
  view.must(0, database.compact());
  CHECK(store.catalog().index.size() == 1);
}

TEST_CASE("time series: a merge or a roll-up that has filled the pool is put off") {
  SeriesView view(1, poolToFill(), {.logs = {.logBytes = 4 * kMiB}});
  Database& database = view.database(0);
  timeseries::Store& store = database.store();
  const auto addRun = [&](int64_t fromMs, int64_t stepMs, int64_t steps) {
    Samples noise;
    for (int64_t i = 0; i < 2000 * steps; ++i)
      noise[seriesNamed("noise", i / steps)][fromMs + i % steps * stepMs] =
          std::bit_cast<double>(view.cluster.world.random().next() >> 2);
    view.must(0, database.append(SeriesView::batchOf(noise)));
    view.must(0, store.refresh());
    view.must(0, store.log.seal(store.log.position().log));
    view.cluster.world.run(10s);
  };
  bool merge = false;
  SUBCASE("merge") {
    merge = true;
    for (const int64_t offsetMs : {0, 1}) addRun(kMidnightMs + offsetMs, 1000, 20);
  }
  SUBCASE("roll-up") {
    addRun(kMidnightMs, kHourMs / 2, 48);
  }
  addRun(kMidnightMs + kDayMs, 0, 1);  // a window closes only after a log without its samples
  const auto rewritten = [&] {
    const auto& day = store.catalog().days.at(dayOf(kMidnightMs));
    return merge ? day.windows.begin()->second.size() == 1 : day.rolledUp;
  };
  fillPool(view);
  setClocks(view, 25h, 25h);
  view.setSettings(R"({"retention": "5d"})");
  view.cluster.world.run(20s);
  REQUIRE_FALSE(rewritten());
  makeRoom(view);
  CHECK_FALSE(rewritten());
  view.must(0, database.compact());
  CHECK(rewritten());
}

TEST_CASE("time series: an index rewrite that has filled the pool is put off") {
  SeriesView view(1, poolToFill(), {.logs = {.logBytes = kMiB}});
  Database& database = view.database(0);
  timeseries::Store& store = database.store();
  Samples model = longNames(view, 599);
  model[seriesNamed("up", 0)][kMidnightMs - kDayMs] = 1;
  view.must(0, database.append(SeriesView::batchOf(model)));
  view.must(0, removeDay(database, model.begin()->first, dayOf(kMidnightMs)));
  view.must(0, database.compact());
  fillPool(view);
  const auto index = store.catalog().index;
  view.setSettings(R"({"max_size": "256KiB"})");
  view.cluster.world.run(20s);
  makeRoom(view);
  CHECK(store.catalog().index == index);
  CHECK(view.content(0).contains(seriesNamed("up", 0)));

  // compact() tries again, even if a log fills up while it erases a series.
  view.must(0, removeDay(database, std::next(model.begin())->first, dayOf(kMidnightMs)));
  const Samples busy{{seriesNamed("busy", 0), {{kMidnightMs, 1}}}};
  const auto compacted = view.cluster.clientNode(0).start(database.compact());
  for (int writes = 0; !compacted->has_value(); ++writes) {
    REQUIRE(writes < 200);
    view.must(0, database.append(SeriesView::batchOf(busy)));
    if (const auto log = view.attempt(0, store.log.openLog())) view.must(0, store.log.seal(*log));
  }
  REQUIRE(**compacted);
  CHECK(store.catalog().index.front() != index.front());
}

TEST_CASE("time series: blocks stay below their limit, and retention works in a full pool") {
  constexpr uint64_t kBlockLimit = 150 * kKiB;
  SeriesView view(1, poolToFill(), {.logs = {.logBytes = kMiB}, .blockBytes = kBlockLimit});
  Database& database = view.database(0);
  Samples model;
  for (int64_t i = 0; i < 40'000; ++i)
    model[seriesNamed("noise", i / 30'000)][kMidnightMs - kHourMs + i] =
        std::bit_cast<double>(view.cluster.world.random().next() >> 2);
  view.setSettings(R"({"retention": "1h"})");
  view.must(0, database.append(SeriesView::batchOf(model)));
  view.must(0, database.compact());
  CHECK(view.content(0) == model);
  const auto blocks =
      database.store().catalog().days.begin()->second.windows.begin()->second.front().blocks;
  CHECK(blocks.size() > 1);
  for (const auto& block : blocks) CHECK(block.sizeBytes <= kBlockLimit);

  size_t fillers = 0;
  for (const size_t size : {kMiB, 64 * kKiB, 4 * kKiB})
    while (view.attempt(0, database.store().files.replace("filler" + std::to_string(fillers),
                                                          std::string(size, 'x'))))
      ++fillers;
  const Samples fresh{{seriesNamed("up", 0), {{kMidnightMs + kDayMs, 12}}}};
  const auto input = timeseries::openInput(database);
  const auto write = [&](std::string_view text) {
    return view.attempt(
        0, input->write(database.env().buffers.copyOf(client::views::storage::bytesOf(text))));
  };
  const std::string rest = "2 " + std::to_string(kMidnightMs + kDayMs) + "\nnext 3";
  REQUIRE(write("up{host=\"0\"} 1"));
  const auto refused = write(rest);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code == Errc::kNoSpace);
  setClocks(view, 24h, 24h);
  view.cluster.world.run(30s);
  CHECK(write(rest));
  CHECK(view.content(0) == fresh);
}

}  // namespace
}  // namespace cairn::sim::test
