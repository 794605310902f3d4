#include "client/views/timeseries/names.h"

#include <doctest/doctest.h>

#include "client/views/timeseries/batch.h"

using namespace cairn::client::views::timeseries;

namespace {
std::string directoryOf(std::vector<Label> labels) {
  SeriesName name;
  REQUIRE(makeSeriesName("m", labels, name));
  return seriesDirectory(name);
}
}  // namespace

TEST_CASE("names: labels become one directory name that no two series share") {
  CHECK(directoryOf({}) == "{}");
  CHECK(directoryOf({{"zone", "b"}, {"host", "web1"}}) == "host=web1,zone=b");
  CHECK(directoryOf({{"path", "/a,b=c%\n"}}) == "path=%2Fa%2Cb%3Dc%25%0A");
  CHECK(metricDirectory("disk.used") == "disk%2Eused");
}

TEST_CASE("names: what is too long is cut between characters, and ends with a hash") {
  std::string value;
  for (int i = 0; i < 200; ++i) value += "\xC3\xA4";  // two bytes each
  const std::string one = directoryOf({{"name", value + "1"}});
  const std::string two = directoryOf({{"name", value + "2"}});
  CHECK(one.size() <= 255);
  CHECK(one != two);
  CHECK(isText(one));
  CHECK(one[one.size() - 17] == '~');
}

TEST_CASE("names: days") {
  CHECK(dayName(dayOf(1'766'275'200'000)) == "2025-12-21");
  CHECK(dayName(dayOf(1'766'275'199'999)) == "2025-12-20");
  CHECK(parseDay("2025-12-21") == dayOf(1'766'275'200'000));
  for (const char* name : {"2025-02-30", "2025-1-01", "latest", "2025-12-211", "2025-12- 1"})
    CHECK_FALSE(parseDay(name));
}
