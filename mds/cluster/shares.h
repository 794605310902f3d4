// Distributes indivisible units (copies of groups, or primary roles) by weight. Pure integer
// functions; any thread.
#pragma once

#include <cstdint>
#include <vector>

namespace cairn::mds {

struct Claim {
  uint64_t weight = 0;
  uint32_t has = 0;  // the units that it holds before the division
  uint64_t tie = 0;  // breaks ties; unique per claim
};

// Divides `total` units among the claims in proportion to their weights, and returns each claim's
// share. Each share is capped at `most`, and the excess goes to the other claims by weight.
// Distributes all of `total` unless every share reaches the cap. Requires: all weights are above 0.
// Fractional shares are first rounded down. The units that are left over then go to claims that had
// a fraction, at most one to each. Claims that already hold more than their rounded-down share are
// served first, so that no unit moves needlessly.
std::vector<uint32_t> divide(uint64_t total, uint32_t most, const std::vector<Claim>& claims);

}  // namespace cairn::mds
