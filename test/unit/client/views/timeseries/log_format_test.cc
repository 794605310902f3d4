#include "client/views/timeseries/log_format.h"

#include <doctest/doctest.h>

namespace cairn::client::views::timeseries {

namespace {

using namespace std::string_literals;
constexpr int64_t kExampleMs = 1'766'318'400'000;

Points loggedPoints(Segment& segment) {
  Points points;
  segment.apply(segment.paths().at("cpu_load/host=web1"), {}, points);
  return points;
}

}  // namespace

TEST_CASE("log: the example of FORMAT.md") {
  const Sample samples[] = {{5, {kExampleMs, 3}}, {5, {kExampleMs + 1, 0.5}}};
  std::string log;
  putDefinitions(log, {{"cpu_load\0host\0web1\0"s, 5}});
  putSamples(log, samples);
  CHECK(log.ends_with("\x0a\x81\x90\xfe\x98\xd0\xcd\x01\x06\x00\x04\0\0\0\0\0\0\xe0\x3f"s));
  Segment segment;
  storage::scanRecords(
      log, [&](size_t, const auto& record) { return RecordReader().apply(record, segment); });
  CHECK(loggedPoints(segment) == Points{samples[0].point, samples[1].point});
}

TEST_CASE("log: a number whose definition is lost is not given out again") {
  Segment segment;
  REQUIRE(RecordReader().apply({4, 0, "\x0a\x81\x90\xfe\x98\xd0\xcd\x01\x06"}, segment));
  CHECK(segment.nextSeries() == 6);
}

TEST_CASE("log: records of version 1 are read") {
  const std::string time = "\x80\x88\xbf\x8c\xe8\x66",
                    named = "\x03\x13"s + "cpu_load\0host\0web1\0"s + time;
  Segment segment;
  RecordReader reader;
  CHECK(reader.apply({1, 71, named + "\x06"}, segment));
  CHECK(reader.apply({2, 71, "cpu_load/host=web1/2025-12-21"}, segment));
  CHECK(reader.apply({1, 72, named + "\x08"}, segment));
  CHECK(reader.apply({1, 71, "\x01" + time + "\x0a"}, segment));
  CHECK_FALSE(reader.apply({1, 73, "\x01" + time + "\x0c"}, segment));
  CHECK(loggedPoints(segment) == Points{{kExampleMs, 4}, {kExampleMs, 5}});
}

}  // namespace cairn::client::views::timeseries
