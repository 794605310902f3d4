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
  policy.polled(until, until + 10us, false);
  CHECK(policy.until(until) > until);
  policy.polled(until, until + 4ms, true);
  CHECK(policy.until(until + 5ms) > until + 5ms);
  for (auto at : {10ms, 20ms, 30ms}) policy.polled(until + at, until + at + 4ms, true);
  CHECK(policy.until(until + 100ms) == until + 100ms);
  CHECK(policy.until(until + 1s) > until + 1s);
}

TEST_CASE("polling becomes rare while other threads displace most polls, and then returns") {
  const TimePoint now = TimePoint() + 1s;
  PollPolicy policy(100us);
  // Of 1,000 waits, returns how many polled.
  const auto polls = [&](int displacedOfTen) {
    int count = 0;
    for (int i = 0; i < 1000; ++i) {
      policy.waited(20us);
      if (policy.until(now) > now) policy.polled(now, now, count++ % 10 < displacedOfTen);
    }
    return count;
  };
  CHECK(polls(5) == 1000);
  CHECK(polls(10) < 100);
  CHECK(polls(10) > 50);
  CHECK(polls(0) > 980);
}
