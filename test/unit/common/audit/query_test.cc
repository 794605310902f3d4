#include "common/audit/query.h"

#include <doctest/doctest.h>

#include "common/reactor/clock.h"

namespace cairn::audit {

TEST_CASE("audit query: the filter hides no match, and skips other blocks") {
  SeededRandom random(1);
  auto text = [&](std::vector<std::string> pieces) {
    std::string out;
    for (uint64_t n = 1 + random.below(4); n > 0; --n) out += pieces[random.below(pieces.size())];
    return out;
  };
  int matched = 0, skipped = 0;
  for (int i = 0; i < 5000; ++i) {
    Record r;
    r.path = text({"/a", "/b", "/ab", "/*"});
    r.newPath = "#7" + text({"/a", "/b"});
    const Query query{
        .path = text({"/a", "/b", "b", "/", "*", "*/", "?", "[/a/]", "/\\*", "\\/a", "#7"})};
    const bool may = query.mayMatch(makeFilter({&r, 1}));
    if (query.matches(r)) REQUIRE_MESSAGE(may, query.path, " ", r.path, " ", r.newPath);
    matched += query.matches(r) ? 1 : 0;
    skipped += may ? 0 : 1;
  }
  CHECK(matched > 300);
  CHECK(skipped > 300);
}

TEST_CASE("audit query: a user is found behind sudo") {
  Record r;
  r.uid = 0;
  r.loginUid = 1000;
  CHECK(Query{.uid = 1000}.matches(r));
  CHECK(Query{.uid = 1000}.mayMatch(makeFilter({&r, 1})));
  CHECK_FALSE(Query{.uid = 1001}.matches(r));
}

}  // namespace cairn::audit
