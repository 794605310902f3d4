#include "client/views/timeseries/refused_log.h"

#include <doctest/doctest.h>

#include <algorithm>

using namespace cairn;
using namespace cairn::client::views::timeseries;

TEST_CASE("rejected: any bytes make a line of JSON") {
  const std::string line("a\"\\\x01\xff\xC3\xA4\xC3", 8);
  CHECK(describeRefused(Refusals::one(line, "why"), 1'766'275'200'123'000'000) ==
        "{\"time\": \"2025-12-21T00:00:00.123Z\", \"line\": \"a\\\"\\\\\\u0001\xEF\xBF\xBD"
        "\xC3\xA4\xEF\xBF\xBD\", \"reason\": \"why\"}\n");
}

TEST_CASE("rejected: of many lines the number is told") {
  Refusals many;
  for (int i = 0; i < 250; ++i) many.add("x", "y");
  const std::string text = describeRefused(many, 0);
  CHECK(std::ranges::count(text, '\n') == 101);
  CHECK(text.find("150 more lines") != std::string::npos);
}
