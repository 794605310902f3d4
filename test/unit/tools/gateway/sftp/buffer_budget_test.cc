#include "tools/gateway/sftp/buffer_budget.h"

#include <doctest/doctest.h>

TEST_CASE("sftp: the user with the most memory loses connections, the largest first") {
  using Share = cairn::sftp::BufferBudget::Share;
  cairn::sftp::BufferBudget budget(100);
  std::string evicted;
  Share a(budget, "ann", [&] { evicted += 'a'; }), b(budget, "ann", [&] { evicted += 'b'; });
  Share c(budget, "carl", [&] { evicted += 'c'; });
  Share(budget, "dora", [&] { evicted += 'd'; }).set(100);  // freed at once
  a.set(25);
  b.set(35);
  c.set(40);
  CHECK(evicted == "");
  c.set(50);
  CHECK(evicted == "b");
  b.set(1000);
  CHECK(evicted == "b");
  c.set(80);
  CHECK(evicted == "bc");
}
