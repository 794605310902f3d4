#include "mds/cluster/shares.h"

#include <doctest/doctest.h>

#include <cmath>
#include <numeric>

#include "common/cluster/mix64.h"

using namespace cairn;
using namespace cairn::mds;

using Shares = std::vector<uint32_t>;

TEST_CASE("shares: by weight, in whole pieces, and who has one more already keeps it") {
  CHECK(divide(10, 10, {}) == Shares{});
  CHECK(divide(10, 10, {{1, 0, 1}, {4, 0, 2}}) == Shares{2, 8});
  CHECK(divide(10, 10, {{1, 0, 1}, {1, 0, 2}, {1, 0, 3}}) == Shares{4, 3, 3});
  CHECK(divide(10, 10, {{1, 3, 1}, {1, 3, 2}, {1, 4, 3}}) == Shares{3, 3, 4});
  // The excess over one share's limit goes to the others.
  CHECK(divide(16, 8, {{1, 0, 1}, {8, 0, 2}, {1, 0, 3}}) == Shares{4, 8, 4});
  CHECK(divide(24, 8, {{1, 0, 1}, {8, 0, 2}, {2, 0, 3}}) == Shares{8, 8, 8});
  CHECK(divide(30, 8, {{1, 0, 1}, {8, 0, 2}, {2, 0, 3}}) == Shares{8, 8, 8});
  // The lighter claim reaches its cap first.
  CHECK(divide(22, 8, {{5, 0, 1, 2}, {4, 0, 2, 1}}) == Shares{14, 8});
}

TEST_CASE("shares: all is given, nobody is a whole piece off, and having it changes nothing") {
  uint64_t random = 5;
  auto below = [&random](uint64_t n) { return (random = mix64(random)) % n; };
  for (int round = 0; round < 500; ++round) {
    std::vector<Claim> claims(1 + below(40));
    uint64_t weights = 0;
    for (size_t i = 0; i < claims.size(); ++i) {
      claims[i] = {1 + below(UINT32_MAX), static_cast<uint32_t>(below(300)), i};
      weights += claims[i].weight;
    }
    const uint64_t total = below(50'000);
    const auto shares = divide(total, 50'000, claims);
    CHECK(std::accumulate(shares.begin(), shares.end(), uint64_t{0}) == total);
    for (size_t i = 0; i < claims.size(); ++i) {
      const double due = static_cast<double>(total) * static_cast<double>(claims[i].weight) /
                         static_cast<double>(weights);
      CHECK(std::abs(shares[i] - due) < 1);
      claims[i].has = shares[i];
    }
    CHECK(divide(total, 50'000, claims) == shares);
  }
}
