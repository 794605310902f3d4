#include "common/reactor/poll_policy.h"

#include <doctest/doctest.h>

using namespace cairn;

TEST_CASE("polling starts after a short wait, and stops after three long ones") {
  const TimePoint now = TimePoint() + 1s;
  PollPolicy policy(100us);
  CHECK(policy.until(now) == now);
  policy.waited(20us);
  for (int i = 0; i < 3; ++i) {
    CHECK(policy.until(now) == now + 100us);
    policy.waited(5ms);
  }
  CHECK(policy.until(now) == now);
}

TEST_CASE("polling pauses after other threads have often kept the CPU") {
  const TimePoint until = TimePoint() + 1s;
  PollPolicy policy(100us);
  policy.waited(20us);
  policy.polled(until, until + 10us);
  CHECK(policy.until(until) > until);
  policy.polled(until, until + 4ms);
  CHECK(policy.until(until + 5ms) > until + 5ms);
  for (auto at : {10ms, 20ms, 30ms}) policy.polled(until + at, until + at + 4ms);
  CHECK(policy.until(until + 100ms) == until + 100ms);
  CHECK(policy.until(until + 1s) > until + 1s);
}
