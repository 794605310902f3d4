// Distributes indivisible units (copies of groups, or primary roles) by weight. Pure integer
// functions; any thread.
#pragma once

#include <cstdint>
#include <vector>

namespace cairn::mds {

struct Claim {
  uint64_t weight = 0;
  uint32_t has = 0;    // the units that this claim holds before the division
  uint64_t tie = 0;    // breaks ties; unique per claim
  uint32_t seats = 1;  // the claim's share is at most `seats` * `most` (see divide())
};

// Divides `total` units among the claims in proportion to their weights, and returns each claim's
// share. Each share is capped at `most` times its seats, and the excess goes to the other claims by
// weight. Units stay undistributed only if every share reaches its cap. The share of a claim
// without weight is meaningless.
//
// Shares are first rounded down. Each unit that is left over then rounds one fractional share up.
// Claims that already hold more than their rounded-down share come first, so that no unit moves
// needlessly. For example, 7 units for two equal weights give 3 + 3, and one unit is left over. If
// only one claim already holds 4, that claim gets the extra unit.
std::vector<uint32_t> divide(uint64_t total, uint32_t most, const std::vector<Claim>& claims);

}  // namespace cairn::mds
