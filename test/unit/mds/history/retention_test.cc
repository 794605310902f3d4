// The bounds of the history.
#include "mds/history/retention.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::mds;

TEST_CASE("history: the oldest event leaves a full history") {
  HistoryRetention retention;
  std::vector<uint64_t> dropped;
  for (uint64_t id = 1; id <= HistoryRetention::kEvents + 3; ++id)
    if (const auto old = retention.add({.subject = std::to_string(id / 2), .id = id}))
      dropped.push_back(*old);
  CHECK(dropped == std::vector<uint64_t>{1, 2, 3});
}
