#include "mds/cluster/shares.h"

#include <algorithm>
#include <numeric>

namespace cairn::mds {

std::vector<uint32_t> divide(uint64_t total, uint32_t most, const std::vector<Claim>& claims) {
  __extension__ using Wide = unsigned __int128;
  std::vector<uint32_t> shares(claims.size());
  std::vector<uint32_t> order(claims.size());
  std::iota(order.begin(), order.end(), 0);
  std::ranges::sort(order, [&](uint32_t a, uint32_t b) {
    const Claim &x = claims[a], &y = claims[b];
    // The claim with the most weight for each seat reaches its cap first.
    const Wide ofX = Wide(x.weight) * y.seats, ofY = Wide(y.weight) * x.seats;
    return ofX != ofY ? ofX > ofY : x.tie < y.tie;
  });
  Wide weights = 0;
  for (const Claim& c : claims) weights += c.weight;
  auto next = order.begin();
  for (; next != order.end(); ++next) {
    const uint32_t cap = most * claims[*next].seats;
    if (Wide(total) * claims[*next].weight < Wide(cap) * weights) break;
    shares[*next] = cap;
    total -= shares[*next];
    weights -= claims[*next].weight;
  }
  order.erase(order.begin(), next);

  // Round down, then give the remaining units to claims with a fractional share, one each.
  struct Fraction {
    uint32_t of;
    bool hasIt;
    Wide due;
  };
  std::vector<Fraction> fractions;
  uint64_t left = total;
  for (uint32_t i : order) {
    const Wide due = Wide(total) * claims[i].weight;
    shares[i] = static_cast<uint32_t>(due / weights);
    left -= shares[i];
    if (due % weights != 0) fractions.push_back({i, claims[i].has > shares[i], due % weights});
  }
  std::ranges::sort(fractions, [&](const Fraction& a, const Fraction& b) {
    if (a.hasIt != b.hasIt) return a.hasIt;
    return a.due != b.due ? a.due > b.due : claims[a.of].tie < claims[b.of].tie;
  });
  for (size_t i = 0; i < fractions.size() && left > 0; ++i, --left) ++shares[fractions[i].of];
  return shares;
}

}  // namespace cairn::mds
