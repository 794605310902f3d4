#include "client/fuse/failed_writes.h"

#include <doctest/doctest.h>

using namespace cairn;
using namespace cairn::client;

namespace {
constexpr uint32_t kCaller = 7, kOtherProcess = 8;
}  // namespace

TEST_CASE("failed writes: the kernel's truncation is told from a program's") {
  const TimePoint now{};
  FailedWrites writes;
  CHECK_FALSE(writes.explain(kCaller, kMiB, now));

  writes.failed(kCaller, 10 * kMiB, 12 * kMiB, now);
  CHECK_FALSE(writes.explain(kOtherProcess, 10 * kMiB, now));
  CHECK_FALSE(writes.explain(kCaller, 9 * kMiB, now));
  CHECK_FALSE(writes.explain(kCaller, 12 * kMiB, now));
  CHECK(writes.explain(kCaller, 10 * kMiB, now));
  CHECK_FALSE(writes.explain(kCaller, 10 * kMiB, now));  // this one is the program's

  // The file is longer than the kernel knew, and than the write would have made it.
  writes.failed(kCaller, 10 * kMiB, 5 * kMiB, now);
  CHECK(writes.explain(kCaller, 10 * kMiB, now));

  writes.killed(kCaller, now);
  CHECK(writes.explain(kCaller, 1, now));

  writes.failed(kCaller, kMiB, 2 * kMiB, now);
  writes.writes(kCaller);
  CHECK_FALSE(writes.explain(kCaller, kMiB, now));

  writes.failed(kCaller, kMiB, 2 * kMiB, now);
  CHECK_FALSE(writes.explain(kCaller, kMiB, now + std::chrono::seconds(10)));
}
