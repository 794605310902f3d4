#include "tools/gateway/hdfs/listing_budget.h"

#include <doctest/doctest.h>

#include <list>

#include "test/unit/common/reactor/manual_reactor.h"
#include "tools/gateway/hdfs/listing_batch.h"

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

TEST_CASE("hdfs: a slow reader gives its memory to a waiting listing, and loses no entry") {
  using Budget = hdfs::ListingBudget;
  using Batch = hdfs::ListingBatch;
  static constexpr auto list = [](Reactor& reactor, Budget& budget,
                                  std::list<Batch>& running) -> Task<void> {
    auto room = co_await budget.reserve(Budget::kMostPerBatch);
    running.emplace_back(reactor, budget, std::move(room));
  };
  ManualReactor reactor;
  Budget budget(reactor);
  std::list<Batch> running;
  for (int i = 0; i < 10; ++i) reactor.start(list(reactor, budget, running));
  reactor.settle();
  Batch& batch = running.front();
  uint64_t next = 10'000;
  for (uint64_t name = next; name < 16'000; ++name) batch.add(std::to_string(name), {});
  CHECK(batch.take().key() == std::to_string(next++));
  reactor.pass(Batch::kPeriod);
  CHECK_MESSAGE(batch.remaining() == 0, "no listing waits");
  reactor.start(list(reactor, budget, running));
  reactor.settle();
  for (uint64_t i = 0; i < Batch::kLeastPerPeriod; ++i, ++next) batch.take();
  reactor.pass(Batch::kPeriod);
  CHECK_MESSAGE(running.size() == 10, "a fast reader keeps its share");
  CHECK(batch.nextEntries() == Budget::kMostPerBatch);
  reactor.pass(Batch::kPeriod);
  CHECK(running.size() == 11);
  while (const auto entry = batch.take()) CHECK(entry.key() == std::to_string(next++));
  CHECK(next + batch.remaining() == 16'000);
  CHECK(batch.nextEntries() == Budget::kMostPerBatch / 2);
}
