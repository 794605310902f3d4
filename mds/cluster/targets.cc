#include "mds/cluster/targets.h"

#include <algorithm>
#include <deque>
#include <limits>
#include <numeric>
#include <optional>
#include <span>
#include <utility>

#include "mds/cluster/seating.h"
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
  struct Osd : Seating::Osd {
    bool preferred = false;        // as a primary
    uint32_t share = 0;            // number of groups it should be in
    std::vector<uint32_t> groups;  // the groups it is in
    [[nodiscard]] bool hasRoom() const { return groups.size() < share; }
  };
  // In a hybrid pool: which class may take a place.
  enum class Classes : uint8_t { kAny, kLacking };
  // Two groups trade one member.
  struct Trade {
    Step step;
    uint32_t partner = 0;
    int cost = std::numeric_limits<int>::max();  // the change in the number of copies to make
  };
  // Members with holes (kNobody).
  using Group = std::vector<uint32_t>;

  [[nodiscard]] uint32_t indexOf(OsdId id) const {
    return id.value < index_.size() ? index_[id.value] : kNobody;
  }
  [[nodiscard]] uint64_t draw(uint64_t a, uint64_t b) const { return drawLot(pool_, a, b); }
  [[nodiscard]] bool holds(uint32_t osd, uint32_t group) const {
    return group < holders_.size() &&
           std::ranges::find(holders_[group], osds_[osd].id) != holders_[group].end();
  }
  [[nodiscard]] size_t ssdsIn(const Group& members) const;
  void setShares();
  void dropSurplus();
  // Selects the place that fits() tests: the place of `from` in `group`, or a free one.
  void consider(uint32_t group, uint32_t from, Classes classes = Classes::kAny);
  void seat(uint32_t osd);
  void unseatAll();
  [[nodiscard]] bool fits(uint32_t osd) const;
  [[nodiscard]] uint32_t returning(uint32_t group, uint32_t from) const;
  uint32_t newcomer();
  // Gives the place to an OSD that can take it without an exchange.
  bool replace(uint32_t group, uint32_t from, Classes classes);
  void put(const Step& step);
  void fill(Classes classes);
  void giveAway(uint32_t from, Classes classes);
  bool exchange(uint32_t from, uint32_t hole);
  void findTrade(uint32_t rich, uint32_t poor, Trade& best);
  void evenOutSsds();
  void placeHybrid();
  size_t putPreferredFirst(Group& group) const;
  void choosePrimaries();

  const bool paused_;  // full groups keep their members and their primary
  const Pool& pool_;
  const Members& holders_;
  const Seating seating_;
  std::vector<Osd> osds_;        // the usable ones, by id
  std::vector<uint32_t> index_;  // by OsdId: in osds_
  std::vector<Group> groups_;
  std::vector<uint32_t> room_;               // OSDs with room, once per place; some are stale
  std::vector<uint32_t> seated_;             // the members that fits() takes as given
  std::vector<uint32_t> inDomain_, inCell_;  // how many of them each part has
  std::optional<bool> needsSsd_;             // if set, only one class fits
};

Correction::Correction(const ClusterMap& map, const Pool& pool, const Members& holders)
    : paused_(map.rebalancePaused),
      pool_(pool),
      holders_(holders),
      seating_(map, pool),
      groups_(pool.pgs.size()),
      inDomain_(seating_.domains.size()),
      inCell_(seating_.cells.size()) {
  if (!map.osds.empty()) index_.resize(map.osds.rbegin()->first.value + size_t{1}, kNobody);
  osds_.reserve(seating_.osds.size());
  for (const Seating::Osd& osd : seating_.osds) {
    index_[osd.id.value] = static_cast<uint32_t>(osds_.size());
    const bool inPrimaryDomain = !pool.primaryDomain.empty() &&
                                 map.osd(osd.id)->domain(pool.failureDomain) == pool.primaryDomain;
    osds_.push_back({osd, osd.ssd || inPrimaryDomain, 0, {}});
  }
}

size_t Correction::ssdsIn(const Group& members) const {
  return static_cast<size_t>(
      std::ranges::count_if(members, [&](uint32_t osd) { return osds_[osd].ssd; }));
}

void Correction::seat(uint32_t osd) {
  seated_.push_back(osd);
  ++inDomain_[osds_[osd].domain];
  ++inCell_[osds_[osd].cell];
}

void Correction::unseatAll() {
  for (uint32_t osd : seated_) inDomain_[osds_[osd].domain] = inCell_[osds_[osd].cell] = 0;
  seated_.clear();
  needsSsd_.reset();
}

bool Correction::fits(uint32_t osd) const {
  const Osd& o = osds_[osd];
  return o.ssd == needsSsd_.value_or(o.ssd) &&
         inDomain_[o.domain] < seating_.domains[o.domain].seats &&
         inCell_[o.cell] < seating_.cells[o.cell].seats &&
         (inCell_[o.cell] == 0 || std::ranges::count(seated_, osd) == 0);
}

void Correction::consider(uint32_t group, uint32_t from, Classes classes) {
  unseatAll();
  for (uint32_t osd : groups_[group])
    if (osd != kNobody && osd != from) seat(osd);
  if (classes == Classes::kLacking) needsSsd_ = ssdsIn(seated_) < pool_.ssdCopies;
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

void Correction::setShares() {
  std::vector<uint32_t> has;
  has.reserve(osds_.size());
  for (const Osd& osd : osds_) has.push_back(static_cast<uint32_t>(osd.groups.size()));
  const auto shares = sharesOf(seating_, pool_, has);
  for (size_t i = 0; i < osds_.size(); ++i) osds_[i].share = shares[i];
}

// Shrinks groups when the pool has fewer copies. Drops holes first, then members without the data,
// then those of a class with too many, then those with the most groups relative to their share.
void Correction::dropSurplus() {
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    Group& group = groups_[g];
    if (group.size() > pool_.width()) std::erase(group, kNobody);
    while (group.size() > pool_.width()) {
      const bool keepsSsds = ssdsIn(group) <= pool_.ssdCopies;
      auto staysRather = [&](uint32_t a, uint32_t b) {
        if (holds(a, g) != holds(b, g)) return holds(a, g);
        if (osds_[a].ssd != osds_[b].ssd) return osds_[a].ssd == keepsSsds;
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

bool Correction::replace(uint32_t group, uint32_t from, Classes classes) {
  consider(group, from, classes);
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

void Correction::fill(Classes classes) {
  std::vector<uint32_t> holes;
  for (uint32_t g = 0; g < groups_.size(); ++g)
    for (uint32_t osd : groups_[g])
      if (osd == kNobody) holes.push_back(g);
  // Prefer OSDs that already have the data.
  std::erase_if(holes, [&](uint32_t g) {
    consider(g, kNobody, classes);
    const uint32_t osd = returning(g, kNobody);
    if (osd != kNobody) put({g, kNobody, osd});
    return osd != kNobody;
  });
  std::erase_if(holes, [&](uint32_t g) { return replace(g, kNobody, classes); });
  if (classes != Classes::kAny) return;
  for (uint32_t g : holes) exchange(kNobody, g);
}

void Correction::giveAway(uint32_t from, Classes classes) {
  Osd& osd = osds_[from];
  if (osd.groups.size() <= osd.share) return;
  struct Choice {
    int cost;
    uint64_t tie;
    uint32_t group;
    auto operator<=>(const Choice&) const = default;
  };
  // Give away groups whose data the OSD lacks first; keeping them would force it to copy the data.
  std::vector<Choice> choices;
  for (uint32_t g : osd.groups) {
    consider(g, from, classes);
    const bool mendsClasses = needsSsd_ == !osd.ssd;
    const int cost =
        (mendsClasses ? 0 : 4) + (holds(from, g) ? 2 : 0) + (returning(g, from) != kNobody ? 0 : 1);
    choices.push_back({cost, draw(g, osd.id.value), g});
  }
  std::ranges::sort(choices);
  for (const Choice& c : choices) {
    if (osd.groups.size() <= osd.share) return;
    replace(c.group, from, classes);
  }
  if (classes != Classes::kAny) return;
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

// Tries each SSD of the group `rich` against each hard disk of the group `poor`.
void Correction::findTrade(uint32_t rich, uint32_t poor, Trade& best) {
  for (uint32_t ssd : groups_[rich])
    for (uint32_t hdd : groups_[poor]) {
      if (!osds_[ssd].ssd || osds_[hdd].ssd) continue;
      const int cost = holds(ssd, rich) + holds(hdd, poor) - holds(hdd, rich) - holds(ssd, poor);
      if (cost >= best.cost) continue;
      consider(rich, ssd);
      if (!fits(hdd)) continue;
      consider(poor, hdd);
      if (fits(ssd)) best = {{rich, ssd, hdd}, poor, cost};
    }
}

// Lets groups trade members until their numbers of SSDs differ by one at most. A trade keeps all
// shares.
// Any two groups of equal size can trade. To see that, pair their members: first equal OSDs, then
// those in one cell, then those in one domain, then the rest. Each pair can swap without exceeding
// the seats. If one group has more SSDs, some pair consists of its SSD and the other's hard disk.
void Correction::evenOutSsds() {
  constexpr size_t kMostPartners = 64;  // bounds the search for a cheap trade
  std::vector<std::vector<uint32_t>> bySsds(pool_.width() + 1);
  for (uint32_t g = 0; g < groups_.size(); ++g) bySsds[ssdsIn(groups_[g])].push_back(g);
  for (size_t least = 0, most = pool_.width(); least + 1 < most;) {
    std::vector<uint32_t>&rich = bySsds[most], &poor = bySsds[least];
    if (rich.empty() || poor.empty()) {
      most -= rich.empty();
      least += poor.empty();
      continue;
    }
    Trade trade;
    for (size_t i = 0; i < std::min(poor.size(), kMostPartners); ++i)
      findTrade(rich.back(), poor[(rich.size() * kMostPartners + i) % poor.size()], trade);
    rich.pop_back();
    if (trade.step.to == kNobody) continue;
    put(trade.step);
    put({trade.partner, trade.step.to, trade.step.from});
    std::erase(poor, trade.partner);
    bySsds[most - 1].push_back(trade.step.group);
    bySsds[least + 1].push_back(trade.partner);
  }
}

// The passes with kLacking only save moves: evenOutSsds() alone would give the right classes.
void Correction::placeHybrid() {
  fill(Classes::kLacking);
  fill(Classes::kAny);
  // While a domain is missing, a move would fill an SSD with data that its host already has.
  if (seating_.seats < pool_.width()) return;
  for (uint32_t i = 0; i < osds_.size(); ++i) giveAway(i, Classes::kLacking);
  for (uint32_t i = 0; i < osds_.size(); ++i) {
    giveAway(i, Classes::kLacking);
    giveAway(i, Classes::kAny);
  }
  for (Group& group : groups_) std::erase(group, kNobody);
  evenOutSsds();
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
  const bool prefers = !pool_.primaryDomain.empty() || pool_.ssdCopies != 0;
  std::vector<std::vector<uint32_t>> led(osds_.size());
  std::vector<std::span<const uint32_t>> eligible(groups_.size());
  std::vector<Claim> claims(osds_.size());
  uint32_t groups = 0;
  for (uint32_t g = 0; g < groups_.size(); ++g) {
    if (groups_[g].empty()) continue;
    eligible[g] = std::span(groups_[g]).first(putPreferredFirst(groups_[g]));
    for (uint32_t osd : eligible[g])
      claims[osd].weight += prefers ? kGroupWeight / eligible[g].size() : 1;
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
  if (pool_.ssdCopies != 0) {
    placeHybrid();
  } else {
    fill(Classes::kAny);
    for (uint32_t i = 0; i < osds_.size(); ++i) giveAway(i, Classes::kAny);
  }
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
