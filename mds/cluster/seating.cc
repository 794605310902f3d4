#include "mds/cluster/seating.h"

#include <algorithm>
#include <array>
#include <utility>

#include "common/cluster/mix64.h"
#include "mds/cluster/placement.h"
#include "mds/cluster/shares.h"

namespace cairn::mds {
namespace {

// In each round, every cell with another OSD gets one more seat.
void setSeats(Seating::Part& domain, std::vector<Seating::Part>& cells, uint32_t perDomain) {
  domain.seats = std::min(perDomain, static_cast<uint32_t>(domain.osds.size()));
  for (uint32_t seats = 0; seats < domain.seats;)
    for (uint32_t c : domain.cells)
      if (cells[c].seats < cells[c].osds.size()) {
        ++cells[c].seats;
        ++seats;
      }
}

// Makes the total weight of each class proportional to its number of copies.
void weighByClass(std::vector<Seating::Osd>& osds, const Pool& pool) {
  uint64_t ofSsds = 0, ofHdds = 0;
  for (const Seating::Osd& osd : osds) (osd.ssd ? ofSsds : ofHdds) += osd.weight;
  for (Seating::Osd& osd : osds) {
    const uint64_t copies = osd.ssd ? pool.ssdCopies : pool.width() - pool.ssdCopies;
    const uint64_t total = std::max<uint64_t>(osd.ssd ? ofSsds : ofHdds, 1);
    osd.weight = copies * std::max<uint64_t>((osd.weight << 32) / total, 1);
  }
}

std::vector<uint32_t> sharesByWeight(const Seating& seating, const Pool& pool,
                                     std::span<const uint32_t> has) {
  const auto claimOf = [&](std::span<const uint32_t> osds, uint32_t seats) {
    Claim claim{.tie = drawLot(pool, seating.osds[osds.front()].id.value, 0), .seats = seats};
    for (uint32_t osd : osds) {
      claim.weight += seating.osds[osd].weight;
      claim.has += has.empty() ? 0 : has[osd];
    }
    return claim;
  };
  const auto groups = static_cast<uint32_t>(pool.pgs.size());
  std::vector<Claim> claims;
  claims.reserve(seating.domains.size());
  for (const Seating::Part& domain : seating.domains)
    claims.push_back(claimOf(domain.osds, domain.seats));
  const auto ofDomains = divide(groups * std::min(pool.width(), seating.seats), groups, claims);
  std::vector<uint32_t> shares(seating.osds.size());
  for (size_t d = 0; d < ofDomains.size(); ++d) {
    const std::vector<uint32_t>& cells = seating.domains[d].cells;
    claims.clear();
    for (uint32_t c : cells)
      claims.push_back(claimOf(seating.cells[c].osds, seating.cells[c].seats));
    const auto ofCells = divide(ofDomains[d], groups, claims);
    for (size_t c = 0; c < ofCells.size(); ++c) {
      const std::vector<uint32_t>& osds = seating.cells[cells[c]].osds;
      claims.clear();
      for (const uint32_t& osd : osds) claims.push_back(claimOf({&osd, 1}, 1));
      const auto ofOsds = divide(ofCells[c], groups, claims);
      for (size_t i = 0; i < osds.size(); ++i) shares[osds[i]] = ofOsds[i];
    }
  }
  return shares;
}

// The SSDs' shares, less what they should be.
int64_t ssdSurplus(const Seating& seating, const Pool& pool, const std::vector<uint32_t>& shares) {
  int64_t sum = 0;
  for (size_t i = 0; i < shares.size(); ++i) sum += seating.osds[i].ssd ? shares[i] : 0;
  return sum - std::ssize(pool.pgs) * pool.ssdCopies;
}

// Moves shares from the most loaded OSDs of one class to the least loaded OSDs of the other.
class ShareShift {
 public:
  ShareShift(const Seating& seating, uint32_t groups, bool toSsd, std::vector<uint32_t>& shares)
      : seating_(seating), groups_(groups), toSsd_(toSsd), shares_(shares) {
    for (const auto& domain : seating.domains) domains_.push_back({groups * domain.seats});
    for (const auto& cell : seating.cells) cells_.push_back({groups * cell.seats});
    for (uint32_t osd = 0; osd < shares.size(); ++osd) setShare(osd, std::exchange(shares[osd], 0));
  }

  // Returns false if the seats allow no further move.
  bool moveOne() {
    while (!takers_.empty()) {
      const uint32_t to = takers_.extract(takers_.begin()).value().second;
      // If all seats of a cell or domain are in use, the unit must come from inside it.
      const Part* source = &all_;
      for (const Part* part : partsOf(to))
        if (part->free == 0) source = part;
      if (source->givers.empty()) continue;
      const uint32_t from = source->givers.rbegin()->second;
      setShare(from, shares_[from] - 1);
      setShare(to, shares_[to] + 1);
      return true;
    }
    return false;
  }

 private:
  using ByLoad = std::set<std::pair<uint64_t, uint32_t>>;  // share / weight, and the OSD
  struct Part {
    uint32_t free = UINT32_MAX;
    ByLoad givers = {};
  };
  std::array<Part*, 3> partsOf(uint32_t osd) {
    return {&all_, &domains_[seating_.osds[osd].domain], &cells_[seating_.osds[osd].cell]};
  }
  void setShare(uint32_t osd, uint32_t share) {
    const auto load = [&](uint64_t units) {
      return std::pair((units << 48) / seating_.osds[osd].weight, osd);
    };
    const bool takes = seating_.osds[osd].ssd == toSsd_;
    for (Part* part : partsOf(osd)) {
      part->free = part->free + shares_[osd] - share;
      part->givers.erase(load(shares_[osd]));
      if (!takes && share > 0) part->givers.insert(load(share));
    }
    if (takes && share < groups_) takers_.insert(load(share + 1));
    shares_[osd] = share;
  }

  const Seating& seating_;
  const uint32_t groups_;
  const bool toSsd_;
  std::vector<uint32_t>& shares_;
  std::vector<Part> cells_, domains_;
  Part all_;
  ByLoad takers_;
};

}  // namespace

Seating::Seating(const ClusterMap& map, const Pool& pool) {
  for (const Candidate& c : candidates(map, pool)) {
    const auto osd = static_cast<uint32_t>(osds.size());
    const bool ssd = pool.ssdCopies != 0 && map.osd(c.id)->deviceClass == schema::DeviceClass::SSD;
    osds.push_back({c.id, c.weight, c.domain, c.cell, ssd});
    if (c.domain == domains.size()) domains.emplace_back();
    if (c.cell == cells.size()) {
      cells.emplace_back();
      domains[c.domain].cells.push_back(c.cell);
    }
    domains[c.domain].osds.push_back(osd);
    cells[c.cell].osds.push_back(osd);
  }
  for (Part& domain : domains) {
    setSeats(domain, cells, pool.perDomain);
    seats += domain.seats;
  }
  if (pool.ssdCopies != 0) weighByClass(osds, pool);
}

std::vector<uint32_t> sharesOf(const Seating& seating, const Pool& pool,
                               std::span<const uint32_t> has) {
  if (pool.ssdCopies == 0 || seating.seats < pool.width())
    return sharesByWeight(seating, pool, has);
  // Rounding and the limits of the domains leave the classes with wrong totals. Shifts correct
  // that. If the shifted shares fed back through `has`, each correction could change them again.
  std::vector<uint32_t> shares = sharesByWeight(seating, pool, {});
  const int64_t surplus = ssdSurplus(seating, pool, shares);
  ShareShift shift(seating, static_cast<uint32_t>(pool.pgs.size()), surplus < 0, shares);
  for (int64_t left = std::abs(surplus); left > 0 && shift.moveOne();) --left;
  return shares;
}

bool classesFit(const ClusterMap& map, const Pool& pool) {
  const Seating seating(map, pool);
  return ssdSurplus(seating, pool, sharesOf(seating, pool)) == 0;
}

uint64_t drawLot(const Pool& pool, uint64_t a, uint64_t b) {
  return mix64(mix64(mix64(pool.id.value) ^ a) ^ b);
}

}  // namespace cairn::mds
