// Distributes indivisible units (copies of groups, or primary roles) by weight. Pure integer
// functions; any thread.
#pragma once

#include <cstdint>
#include <vector>

namespace cairn::mds {

struct Claim {
  uint64_t weight = 0;
  uint32_t has = 0;
  uint64_t tie = 0;  // breaks ties; unique per claim
};

// Divides `total` by weight. Each share is capped at `most`, and the excess goes to the others by
// weight. Shares are rounded down or up. Rounding up favors the claims that already hold more units
// (`has`) than their rounded-down share, so that rounding moves no units needlessly. Distributes
// all of `total` unless every share reaches the cap. Requires: all weights are above 0.
std::vector<uint32_t> divide(uint64_t total, uint32_t most, const std::vector<Claim>& claims);

}  // namespace cairn::mds
