#include "client/views/timeseries/query.h"

#include <doctest/doctest.h>

namespace cairn::client::views::timeseries {

TEST_CASE("query: every part of the grammar") {
  const Query query =
      parseQuery(R"(sum by (a, "b.c") (rate(io{path=~"%2Fv.*", a!="",}[5m] @ 1766318400000)))")
          .value();
  CHECK(query.overSeries == Reduction::kSum);
  CHECK(query.by == std::vector<std::string>{"a", "b.c"});
  CHECK(query.overTime == Reduction::kRate);
  CHECK(query.rangeMs == 300'000);
  CHECK(query.atMs == 1'766'318'400'000);
  REQUIRE(query.selector.size() == 3);
  CHECK(query.selector[1].accepts("/var"));
  CHECK(parseQuery("max(up) by (job)").value().by.size() == 1);
  CHECK(parseQuery("count").value().selector.front().value == "count");
}

TEST_CASE("query: other PromQL is refused, not half understood") {
  for (const char* text : {"", "{}", "up + 1", "up[5m]", "rate(up)", "rate(up[5])", "abs(up)",
                           "max(up", "max(sum(up))", "sum without (a) (up)", "up offset 5m",
                           "up{a=b}", "up{a=~\"(\"}", "up @ 1766318400", "up%"})
    CHECK_FALSE_MESSAGE(parseQuery(text), text);
}

}  // namespace cairn::client::views::timeseries
