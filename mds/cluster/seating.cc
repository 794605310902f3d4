#include "mds/cluster/seating.h"

#include <algorithm>
#include <optional>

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
    osd.weight = copies * std::max<uint64_t>((osd.weight << 32) / (osd.ssd ? ofSsds : ofHdds), 1);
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

// Moves one unit of share from a heavily loaded OSD of one class to the least loaded OSD of the
// other. Returns false if the seats allow no such move.
bool shiftShare(const Seating& seating, uint32_t groups, bool toSsd,
                std::vector<uint32_t>& shares) {
  struct Tally {
    uint32_t total = 0;
    std::optional<uint32_t> giver = {};
  };
  const auto lighter = [&](uint32_t a, uint32_t b, uint32_t more) {
    return (shares[a] + more) * seating.osds[b].weight <
           (shares[b] + more) * seating.osds[a].weight;
  };
  Tally all;
  std::vector<Tally> domains(seating.domains.size()), cells(seating.cells.size());
  for (uint32_t i = 0; i < shares.size(); ++i) {
    const Seating::Osd& osd = seating.osds[i];
    for (Tally* tally : {&all, &domains[osd.domain], &cells[osd.cell]}) {
      tally->total += shares[i];
      if (osd.ssd != toSsd && shares[i] > 0 && (!tally->giver || lighter(*tally->giver, i, 0)))
        tally->giver = i;
    }
  }
  std::optional<uint32_t> from, to;
  for (uint32_t i = 0; i < shares.size(); ++i) {
    const Seating::Osd& osd = seating.osds[i];
    if (osd.ssd != toSsd || shares[i] == groups || (to && !lighter(i, *to, 1))) continue;
    // If all seats of a domain or cell are in use, the unit must come from inside it.
    std::optional<uint32_t> giver = all.giver;
    if (domains[osd.domain].total == groups * seating.domains[osd.domain].seats)
      giver = domains[osd.domain].giver;
    if (cells[osd.cell].total == groups * seating.cells[osd.cell].seats)
      giver = cells[osd.cell].giver;
    if (!giver) continue;
    from = giver;
    to = i;
  }
  if (!from || !to) return false;
  --shares[*from];
  ++shares[*to];
  return true;
}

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
  for (int64_t left = std::abs(surplus); left > 0; --left)
    if (!shiftShare(seating, static_cast<uint32_t>(pool.pgs.size()), surplus < 0, shares)) break;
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
