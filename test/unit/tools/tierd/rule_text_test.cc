#include "tools/tierd/rule_text.h"

#include <doctest/doctest.h>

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

}  // namespace cairn::tiering
