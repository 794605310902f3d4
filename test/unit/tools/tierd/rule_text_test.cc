#include "tools/tierd/rule_text.h"

#include <doctest/doctest.h>

#include "common/logging/log.h"

namespace cairn::tiering {

TEST_CASE("a stage is printed as it is written") {
  for (std::string text : {"pool=#0", "pool=#0,after=30d,by=atime", "pool=#0,larger=1000",
                           "pool=#0,after=1500ms,by=mtime,larger=1MiB"})
    CHECK(stageText({}, parseStage(text).value().stage) == text);
  CHECK(parseAge("1.5h").value() == 90min);
  CHECK(parseAge("2w").value() == 14 * 24h);
}

TEST_CASE("a wrong stage is refused") {
  for (std::string text :
       {"", "slow", "pool=", "pool=a,", "pool=a,pool=b", "after=1d", "pool=a,after=d",
        "pool=a,after=-1d", "pool=a,after=nand", "pool=a,after=101y", "pool=a,after=3",
        "pool=a,by=ctime", "pool=a,larger=big"})
    CHECK_MESSAGE(!parseStage(text), text);
}

TEST_CASE("the time of a dry run is read back exactly") {
  CHECK(parseUtc(formatUtc(1'700'000'000'123'456'000)).value() == 1'700'000'000'123'456'000);
  for (const char* text : {"", "now", "2026-01-31T23:59:59", "9999-01-31T23:59:59Z"})
    CHECK(!parseUtc(text));
}

}  // namespace cairn::tiering
