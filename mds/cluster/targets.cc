#include "mds/cluster/targets.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <numeric>
#include <span>
#include <utility>

#include "common/cluster/mix64.h"
#include "mds/cluster/placement.h"
#include "mds/cluster/shares.h"

namespace cairn::mds {
namespace {

constexpr uint32_t kNobody = std::numeric_limits<uint32_t>::max();

// One step of an exchange: in `group`, `to` takes the place of `from`.
struct Step {
  uint32_t group = 0, from = kNobody, to = kNobody;
};

enum class Reached : uint8_t { kNow, kNot, kEnd };

// Finds the shortest chain of steps from `start` to an OSD with room; empty if there is none.
// `next(from, reach)` calls reach(step) for each step in which `from` could give up a place, until
// reach returns kEnd. A chain changes each group at most once, because members are checked one at a
// time.
template <typename Next, typename HasRoom>
std::vector<Step> findExchange(size_t osds, uint32_t start, const Next& next,
                               const HasRoom& hasRoom) {
  std::vector<Step> reachedBy(osds + 1);
  std::deque<uint32_t> queue = {start};
  uint32_t end = kNobody;
  auto reach = [&](const Step& s) {
    if (s.to == start || reachedBy[s.to].to != kNobody) return Reached::kNot;
    for (uint32_t at = s.from; at != start; at = reachedBy[at].from)
      if (reachedBy[at].group == s.group) return Reached::kNot;
    reachedBy[s.to] = s;
    queue.push_back(s.to);
    if (!hasRoom(s.to)) return Reached::kNow;
    end = s.to;
    return Reached::kEnd;
  };
  for (; end == kNobody && !queue.empty(); queue.pop_front()) next(queue.front(), reach);
  std::vector<Step> steps;
  if (end == kNobody) return steps;
  for (uint32_t at = end; at != start; at = reachedBy[at].from) steps.push_back(reachedBy[at]);
  return steps;
}

class Correction {
 public:
  Correction(const ClusterMap& map, const Pool& pool, const Members& holders);
  void read(const Members& targets);
  void run();
  [[nodiscard]] Members result() const;

 private:
  struct Osd {
    OsdId id;
    uint64_t weight = 0;
    uint32_t domain = 0, cell = 0;
    bool preferred = false;        // as a primary
    uint32_t share = 0;            // number of groups it should be in
    std::vector<uint32_t> groups;  // the groups it is in
    [[nodiscard]] bool hasRoom() const { return groups.size() < share; }
  };
  // A failure domain or a cell (placement.h).
  struct Part {
    std::vector<uint32_t> osds;
    std::vector<uint32_t> cells;  // of a domain
    uint32_t seats = 0;           // the most members of one group
    uint32_t taken = 0;           // by `seated_`
  };
  // Members with holes (kNobody).
  using Group = std::vector<uint32_t>;

  [[nodiscard]] uint32_t indexOf(OsdId id) const {
    return id.value < index_.size() ? index_[id.value] : kNobody;
  }
  [[nodiscard]] uint64_t draw(uint64_t a, uint64_t b) const { return mix64(mix64(seed_ ^ a) ^ b); }
  [[nodiscard]] bool holds(uint32_t osd, uint32_t group) const {
    return group < holders_.size() &&
           std::ranges::find(holders_[group], osds_[osd].id) != holders_[group].end();
  }
  void setSeats(Part& domain);
  [[nodiscard]] Claim claimOf(std::span<const uint32_t> osds, uint32_t seats) const;
  void setShares();
  void shareDomain(const Part& domain, uint32_t total);
  void dropSurplus();
  // Selects the place that fits() tests: the place of `from` in `group`, or a free one.
  void consider(uint32_t group, uint32_t from);
  void seat(uint32_t osd);
  void unseatAll();
  [[nodiscard]] bool fits(uint32_t osd) const;
  [[nodiscard]] uint32_t returning(uint32_t group, uint32_t from) const;
  uint32_t newcomer();
  // Gives the place to an OSD that can take it without an exchange.
  bool replace(uint32_t group, uint32_t from);
  void put(const Step& step);
  void fill();
  void giveAway(uint32_t osd);
  bool exchange(uint32_t from, uint32_t hole);
  size_t putPreferredFirst(Group& group) const;
  void choosePrimaries();

  const bool paused_;  // full groups keep their members and their primary
  const Pool& pool_;
  const Members& holders_;
  const uint64_t seed_;
  std::vector<Part> domains_, cells_;
  std::vector<Osd> osds_;        // the usable ones, by id
  std::vector<uint32_t> index_;  // by OsdId: in osds_
  std::vector<Group> groups_;
  std::vector<uint32_t> room_;    // OSDs with room, once per place; some are stale
  std::vector<uint32_t> seated_;  // the members that fits() takes as given
};

Correction::Correction(const ClusterMap& map, const Pool& pool, const Members& holders)
    : paused_(map.rebalancePaused),
      pool_(pool),
      holders_(holders),
      seed_(mix64(pool.id.value)),
      groups_(pool.pgs.size()) {
  if (!map.osds.empty()) index_.resize(map.osds.rbegin()->first.value + size_t{1}, kNobody);
  const auto usable = candidates(map, pool);
  osds_.reserve(usable.size());
  for (const Candidate& c : usable) {
    const uint32_t osd = index_[c.id.value] = static_cast<uint32_t>(osds_.size());
    const bool preferred = !pool.primaryDomain.empty() &&
                           map.osd(c.id)->domain(pool.failureDomain) == pool.primaryDomain;
    osds_.push_back({c.id, c.weight, c.domain, c.cell, preferred, 0, {}});
    if (c.domain == domains_.size()) domains_.emplace_back();
    if (c.cell == cells_.size()) {
      cells_.emplace_back();
      domains_[c.domain].cells.push_back(c.cell);
    }
    domains_[c.domain].osds.push_back(osd);
    cells_[c.cell].osds.push_back(osd);
  }
  for (Part& domain : domains_) setSeats(domain);
}

// In each round, every cell with another OSD gets one more seat.
void Correction::setSeats(Part& domain) {
  domain.seats = std::min<uint32_t>(pool_.perDomain, static_cast<uint32_t>(domain.osds.size()));
  for (uint32_t seats = 0; seats < domain.seats;)
    for (uint32_t c : domain.cells)
      if (cells_[c].seats < cells_[c].osds.size()) {
        ++cells_[c].seats;
        ++seats;
      }
}

void Correction::seat(uint32_t osd) {
  seated_.push_back(osd);
  ++domains_[osds_[osd].domain].taken;
  ++cells_[osds_[osd].cell].taken;
}

void Correction::unseatAll() {
  for (uint32_t osd : seated_)
    domains_[osds_[osd].domain].taken = cells_[osds_[osd].cell].taken = 0;
  seated_.clear();
}

bool Correction::fits(uint32_t osd) const {
  const Part &domain = domains_[osds_[osd].domain], &cell = cells_[osds_[osd].cell];
  return domain.taken < domain.seats && cell.taken < cell.seats &&
         (cell.taken == 0 || std::ranges::count(seated_, osd) == 0);
}

void Correction::consider(uint32_t group, uint32_t from) {
  unseatAll();
  for (uint32_t osd : groups_[group])
    if (osd != kNobody && osd != from) seat(osd);
}

// A member leaves a hole if it was removed, is out, or exceeds the seats of its domain or cell.
void Correction::read(const Members& targets) {
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    Group& group = groups_[g];
    group.reserve(std::max(pool_.width(), g < targets.size() ? targets[g].size() : 0));
    if (g < targets.size())
      for (OsdId id : targets[g]) group.push_back(indexOf(id));
    unseatAll();
    for (bool holding : {true, false})
      for (uint32_t& osd : group) {
        if (osd == kNobody || holds(osd, g) != holding) continue;
        if (fits(osd))
          seat(osd);
        else
          osd = kNobody;
      }
    for (uint32_t osd : group)
      if (osd != kNobody) osds_[osd].groups.push_back(g);
  }
}

Claim Correction::claimOf(std::span<const uint32_t> osds, uint32_t seats) const {
  Claim claim{.tie = draw(osds_[osds.front()].id.value, 0), .seats = seats};
  for (uint32_t osd : osds) {
    claim.weight += osds_[osd].weight;
    claim.has += static_cast<uint32_t>(osds_[osd].groups.size());
  }
  return claim;
}

void Correction::setShares() {
  std::vector<Claim> claims;
  size_t seats = 0;
  for (const Part& domain : domains_) {
    claims.push_back(claimOf(domain.osds, domain.seats));
    seats += domain.seats;
  }
  const auto groups = static_cast<uint32_t>(groups_.size());
  const auto shares = divide(groups * std::min(pool_.width(), seats), groups, claims);
  for (size_t d = 0; d < domains_.size(); ++d) shareDomain(domains_[d], shares[d]);
}

void Correction::shareDomain(const Part& domain, uint32_t total) {
  const auto groups = static_cast<uint32_t>(groups_.size());
  std::vector<Claim> claims;
  claims.reserve(domain.cells.size());
  for (uint32_t c : domain.cells) claims.push_back(claimOf(cells_[c].osds, cells_[c].seats));
  const auto ofCells = divide(total, groups, claims);
  for (size_t c = 0; c < ofCells.size(); ++c) {
    const std::vector<uint32_t>& osds = cells_[domain.cells[c]].osds;
    claims.clear();
    for (const uint32_t& osd : osds) claims.push_back(claimOf({&osd, 1}, 1));
    const auto shares = divide(ofCells[c], groups, claims);
    for (size_t i = 0; i < osds.size(); ++i) osds_[osds[i]].share = shares[i];
  }
}

// Shrinks groups when the pool has fewer copies. Drops holes first, then members without the data,
// then the members with the most groups relative to their share.
void Correction::dropSurplus() {
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    Group& group = groups_[g];
    if (group.size() > pool_.width()) std::erase(group, kNobody);
    while (group.size() > pool_.width()) {
      auto staysRather = [&](uint32_t a, uint32_t b) {
        if (holds(a, g) != holds(b, g)) return holds(a, g);
        return osds_[a].groups.size() * osds_[b].share < osds_[b].groups.size() * osds_[a].share;
      };
      const auto it = std::ranges::max_element(group, staysRather);
      std::erase(osds_[*it].groups, g);
      group.erase(it);
    }
    group.resize(pool_.width(), kNobody);
  }
}

// Finds an OSD that already has the group's data. No other member may hold the same shard.
uint32_t Correction::returning(uint32_t group, uint32_t from) const {
  if (group >= holders_.size()) return kNobody;
  const auto& shards = pool_.pgs[group].shards;
  for (OsdId id : holders_[group]) {
    const uint32_t osd = indexOf(id);
    if (osd == kNobody || osd == from || !osds_[osd].hasRoom() || !fits(osd)) continue;
    const auto shard = shards.find(id);
    const bool taken = std::ranges::any_of(groups_[group], [&](uint32_t other) {
      if (other == kNobody || other == from || shard == shards.end()) return false;
      const auto it = shards.find(osds_[other].id);
      return it != shards.end() && it->second == shard->second;
    });
    if (!taken) return osd;
  }
  return kNobody;
}

uint32_t Correction::newcomer() {
  for (size_t i = room_.size(); i-- > 0;) {
    const uint32_t osd = room_[i];
    const bool hasRoom = osds_[osd].hasRoom();
    if (hasRoom && !fits(osd)) continue;
    room_.erase(room_.begin() + static_cast<ptrdiff_t>(i));
    if (hasRoom) return osd;
  }
  return kNobody;
}

bool Correction::replace(uint32_t group, uint32_t from) {
  consider(group, from);
  uint32_t to = returning(group, from);
  if (to == kNobody) to = newcomer();
  if (to != kNobody) put({group, from, to});
  return to != kNobody;
}

void Correction::put(const Step& step) {
  *std::ranges::find(groups_[step.group], step.from) = step.to;
  if (step.from != kNobody) std::erase(osds_[step.from].groups, step.group);
  osds_[step.to].groups.push_back(step.group);
}

void Correction::fill() {
  std::vector<uint32_t> holes;
  for (uint32_t g = 0; g < groups_.size(); ++g)
    for (uint32_t osd : groups_[g])
      if (osd == kNobody) holes.push_back(g);
  // Prefer OSDs that already have the data.
  std::erase_if(holes, [&](uint32_t g) {
    consider(g, kNobody);
    const uint32_t osd = returning(g, kNobody);
    if (osd != kNobody) put({g, kNobody, osd});
    return osd != kNobody;
  });
  std::erase_if(holes, [&](uint32_t g) { return replace(g, kNobody); });
  for (uint32_t g : holes) exchange(kNobody, g);
}

void Correction::giveAway(uint32_t from) {
  Osd& osd = osds_[from];
  struct Choice {
    int cost;
    uint64_t tie;
    uint32_t group;
    auto operator<=>(const Choice&) const = default;
  };
  // Give away groups whose data the OSD lacks first; keeping them would force it to copy the data.
  std::vector<Choice> choices;
  for (uint32_t g : osd.groups) {
    consider(g, from);
    const int cost = (holds(from, g) ? 2 : 0) + (returning(g, from) != kNobody ? 0 : 1);
    choices.push_back({cost, draw(g, osd.id.value), g});
  }
  std::ranges::sort(choices);
  for (const Choice& c : choices) {
    if (osd.groups.size() <= osd.share) return;
    replace(c.group, from);
  }
  while (osd.groups.size() > osd.share && exchange(from, kNobody)) {
  }
}

// If no OSD with room can take a place directly, other OSDs swap places to make room. The chain
// starts at a place of `from`, or at the hole in a group. Each OSD first gives up groups whose data
// it does not have yet.
bool Correction::exchange(uint32_t from, uint32_t hole) {
  const auto nobody = static_cast<uint32_t>(osds_.size());
  std::vector<uint32_t> left(osds_.size());
  std::iota(left.begin(), left.end(), 0);
  auto next = [&](uint32_t osd, const auto& reach) {
    std::vector<uint32_t> groups = osd == nobody ? std::vector{hole} : osds_[osd].groups;
    if (osd != nobody)
      std::ranges::sort(groups, {}, [&](uint32_t g) { return std::pair(holds(osd, g), g); });
    for (uint32_t g : groups) {
      consider(g, osd);
      for (size_t i = 0; i < left.size();) {
        if (!fits(left[i])) {
          ++i;
          continue;
        }
        switch (reach(Step{g, osd, left[i]})) {
          case Reached::kEnd:
            return;
          case Reached::kNow:
            left[i] = left.back();
            left.pop_back();
            break;
          case Reached::kNot:
            ++i;
        }
      }
    }
  };
  const auto steps = findExchange(osds_.size(), from == kNobody ? nobody : from, next,
                                  [&](uint32_t osd) { return osds_[osd].hasRoom(); });
  for (Step step : steps) {
    if (step.from == nobody) step.from = kNobody;
    put(step);
  }
  return !steps.empty();
}

// Returns how many members, from the first on, may be the primary.
size_t Correction::putPreferredFirst(Group& group) const {
  auto end = group.begin();
  for (auto it = group.begin(); it != group.end(); ++it)
    if (osds_[*it].preferred) std::iter_swap(it, end++);
  return end == group.begin() ? group.size() : static_cast<size_t>(end - group.begin());
}

void Correction::choosePrimaries() {
  // With a preference, a group divides this weight among its eligible members. All numbers from 1
  // to 20 divide it.
  constexpr uint64_t kGroupWeight = 232'792'560;
  std::vector<std::vector<uint32_t>> led(osds_.size());
  std::vector<std::span<const uint32_t>> eligible(groups_.size());
  std::vector<Claim> claims(osds_.size());
  uint32_t groups = 0;
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    if (groups_[g].empty()) continue;
    eligible[g] = std::span(groups_[g]).first(putPreferredFirst(groups_[g]));
    for (uint32_t osd : eligible[g])
      claims[osd].weight += pool_.primaryDomain.empty() ? 1 : kGroupWeight / eligible[g].size();
    led[groups_[g].front()].push_back(g);
    ++groups;
  }
  if (groups == 0) return;
  for (uint32_t i = 0; i < osds_.size(); ++i) {
    claims[i].has = static_cast<uint32_t>(led[i].size());
    claims[i].tie = draw(osds_[i].id.value, 1);
  }
  const auto shares = divide(groups, groups, claims);
  auto next = [&](uint32_t osd, const auto& reach) {
    for (uint32_t g : led[osd])
      for (uint32_t member : eligible[g])
        if (member != osd && reach(Step{g, osd, member}) == Reached::kEnd) return;
  };
  auto hasRoom = [&](uint32_t osd) { return led[osd].size() < shares[osd]; };
  for (uint32_t osd = 0; osd < osds_.size(); ++osd)
    while (led[osd].size() > shares[osd]) {
      const auto steps = findExchange(osds_.size(), osd, next, hasRoom);
      if (steps.empty()) break;
      for (const Step& s : steps) {
        std::swap(groups_[s.group].front(), *std::ranges::find(groups_[s.group], s.to));
        std::erase(led[s.from], s.group);
        led[s.to].push_back(s.group);
      }
    }
}

void Correction::run() {
  setShares();
  dropSurplus();
  for (uint32_t i = 0; i < osds_.size(); ++i)
    for (size_t n = osds_[i].groups.size(); n < osds_[i].share; ++n) room_.push_back(i);
  for (size_t i = room_.size(); i > 1; --i) std::swap(room_[i - 1], room_[draw(i, 2) % i]);
  fill();
  for (uint32_t i = 0; i < osds_.size(); ++i)
    if (osds_[i].groups.size() > osds_[i].share) giveAway(i);
  for (Group& group : groups_) std::erase(group, kNobody);
  if (!paused_) choosePrimaries();
}

Members Correction::result() const {
  Members out(groups_.size());
  for (size_t g = 0; g < groups_.size(); ++g) {
    out[g].reserve(groups_[g].size());
    for (uint32_t osd : groups_[g]) out[g].push_back(osds_[osd].id);
  }
  return out;
}

}  // namespace

void correct(const ClusterMap& map, const Pool& pool, const Members& holders, Members& targets) {
  Correction correction(map, pool, holders);
  correction.read(targets);
  correction.run();
  targets = correction.result();
}

}  // namespace cairn::mds
