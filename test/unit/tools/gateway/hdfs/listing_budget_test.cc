#include "tools/gateway/hdfs/listing_budget.h"

#include <doctest/doctest.h>

#include <list>

#include "test/unit/common/reactor/manual_reactor.h"

using namespace cairn;

TEST_CASE("hdfs: large listings wait for memory, and small ones pass them") {
  using Budget = hdfs::ListingBudget;
  static constexpr auto list = [](Budget& budget, uint64_t entries,
                                  std::list<Budget::Share>& running) -> Task<void> {
    running.push_back(co_await budget.reserve(entries));
  };
  ManualReactor reactor;
  Budget budget(reactor);
  std::list<Budget::Share> running;
  for (int i = 0; i < 11; ++i) reactor.start(list(budget, 5'000'000, running));
  reactor.start(list(budget, 3, running));
  reactor.settle();
  CHECK(running.size() == 11);
  CHECK(running.back().entries == Budget::kUncounted);
  running.pop_front();
  reactor.settle();
  CHECK(running.size() == 11);
  CHECK(running.back().entries == Budget::kMostPerBatch);
}
