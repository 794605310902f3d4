// Group targets, on random clusters under random changes.
#include "mds/cluster/targets.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <cmath>
#include <deque>
#include <set>

#include "common/cluster/mix64.h"
#include "mds/cluster/placement.h"

using namespace cairn;
using namespace cairn::mds;

namespace {

struct Cluster {
  Cluster(uint64_t seed, uint16_t width, uint32_t groups) : random(seed) {
    pool.id = PoolId{static_cast<uint32_t>(1 + seed % 1000)};
    pool.replicas = width;
    pool.pgs.resize(groups);
  }
  uint64_t below(uint64_t n) { return (random = mix64(random)) % n; }
  OsdId add(uint32_t weight = 65536, std::string host = "", std::string rack = "") {
    OsdEntry e;
    e.id = OsdId{++last};
    e.host = std::move(host);
    e.rack = std::move(rack);
    e.weight = weight;
    e.up = e.in = true;
    map.osds[e.id] = e;
    return e.id;
  }
  OsdId addDisk(bool ssd, uint32_t weight, uint64_t host) {
    const OsdId id = add(weight, "h" + std::to_string(host), "r" + std::to_string(host / 2));
    map.osds[id].deviceClass = ssd ? schema::DeviceClass::SSD : schema::DeviceClass::HDD;
    return id;
  }
  bool isSsd(OsdId id) const { return map.osd(id)->deviceClass == schema::DeviceClass::SSD; }
  // Assumes that data moves instantly: every OSD of a target holds the group's data.
  void place() { correct(map, pool, targets, targets); }
  std::map<OsdId, size_t> copies() const {
    std::map<OsdId, size_t> n;
    for (const auto& l : targets)
      for (OsdId o : l) ++n[o];
    return n;
  }
  uint64_t random;
  uint32_t last = 0;
  ClusterMap map;
  Pool pool;
  Members targets;
};

// Each OSD's ideal number of groups, as a fraction. Domains share by weight, but none gets more
// than one copy of each group; the excess goes to the other domains.
std::map<OsdId, double> dueShares(const ClusterMap& map, const Pool& pool) {
  std::map<uint32_t, double> weights, due;
  const auto osds = candidates(map, pool);
  for (const auto& c : osds) weights[c.domain] += c.weight;
  const auto groups = static_cast<double>(pool.pgs.size());
  double total = groups * static_cast<double>(std::min(pool.width(), weights.size()));
  while (due.size() < weights.size()) {
    double sum = 0;
    for (auto [d, w] : weights) sum += due.contains(d) ? 0 : w;
    std::vector<uint32_t> full;
    for (auto [d, w] : weights)
      if (!due.contains(d) && total * w / sum >= groups) full.push_back(d);
    for (uint32_t d : full) {
      due[d] = groups;
      total -= groups;
    }
    if (!full.empty()) continue;
    for (auto [d, w] : weights)
      if (!due.contains(d)) due[d] = total * w / sum;
  }
  std::map<OsdId, double> out;
  for (const auto& c : osds) out[c.id] = due[c.domain] * c.weight / weights[c.domain];
  return out;
}

size_t newMembers(const Members& before, const Members& after) {
  size_t n = 0;
  for (size_t g = 0; g < after.size(); ++g)
    for (OsdId o : after[g])
      n += g >= before.size() || std::ranges::count(before[g], o) == 0 ? 1 : 0;
  return n;
}

// The fewest moves that give each OSD as many groups as in `after`. Computed as a minimum-cost flow
// from groups through their domains to OSDs (successive shortest paths).
size_t least(const Cluster& c, const Members& before, const Members& after) {
  struct Edge {
    size_t to;
    int room, cost;
  };
  std::vector<Edge> edges;  // each is followed by its reverse
  std::vector<std::vector<size_t>> from(2);
  auto node = [&] {
    from.emplace_back();
    return from.size() - 1;
  };
  auto connect = [&](size_t a, size_t b, int room, int cost) {
    from[a].push_back(edges.size());
    edges.push_back({b, room, cost});
    from[b].push_back(edges.size());
    edges.push_back({a, 0, -cost});
  };
  constexpr size_t kSource = 0, kSink = 1;
  std::map<OsdId, int> load;
  for (const auto& l : after)
    for (OsdId o : l) ++load[o];
  const auto osds = candidates(c.map, c.pool);
  std::map<OsdId, size_t> osdNodes;
  for (const auto& o : osds) connect(osdNodes[o.id] = node(), kSink, load[o.id], 0);
  for (size_t g = 0; g < after.size(); ++g) {
    const size_t group = node();
    connect(kSource, group, static_cast<int>(after[g].size()), 0);
    std::map<uint32_t, size_t> domains;
    for (const auto& o : osds) {
      auto [it, isNew] = domains.try_emplace(o.domain);
      if (isNew) connect(group, it->second = node(), 1, 0);
      const bool had = g < before.size() && std::ranges::count(before[g], o.id) != 0;
      connect(it->second, osdNodes[o.id], 1, had ? 0 : 1);
    }
  }
  size_t cost = 0;
  while (true) {
    constexpr int kFar = 1 << 20;
    std::vector<int> distance(from.size(), kFar);
    std::vector<size_t> by(from.size());
    std::vector<bool> queued(from.size());
    std::deque<size_t> queue = {kSource};
    distance[kSource] = 0;
    for (; !queue.empty(); queue.pop_front()) {
      const size_t at = queue.front();
      queued[at] = false;
      for (size_t e : from[at]) {
        const Edge& edge = edges[e];
        if (edge.room == 0 || distance[at] + edge.cost >= distance[edge.to]) continue;
        distance[edge.to] = distance[at] + edge.cost;
        by[edge.to] = e;
        if (!queued[edge.to]) queue.push_back(edge.to);
        queued[edge.to] = true;
      }
    }
    if (distance[kSink] == kFar) return cost;
    cost += static_cast<size_t>(distance[kSink]);
    for (size_t at = kSink; at != kSource; at = edges[by[at] ^ 1].to) {
      --edges[by[at]].room;
      ++edges[by[at] ^ 1].room;
    }
  }
}

void checkPlaced(const Cluster& c) {
  const auto due = dueShares(c.map, c.pool);
  const auto osds = candidates(c.map, c.pool);
  std::map<OsdId, uint32_t> domain;
  std::set<uint32_t> domains;
  for (const auto& o : osds) domains.insert(domain[o.id] = o.domain);
  const size_t width = std::min(c.pool.width(), domains.size());
  std::map<OsdId, double> held, led;
  REQUIRE(c.targets.size() == c.pool.pgs.size());
  for (const auto& l : c.targets) {
    REQUIRE(l.size() == width);
    std::set<uint32_t> in;
    for (OsdId o : l) {
      REQUIRE(domain.contains(o));
      in.insert(domain[o]);
      ++held[o];
    }
    REQUIRE(in.size() == width);
    if (width > 0) ++led[l.front()];
  }
  for (auto [id, share] : due) {
    CAPTURE(id.value);
    CAPTURE(share);
    CHECK(std::abs(held[id] - share) < 2);
    CHECK(std::abs(led[id] - held[id] / static_cast<double>(width)) < 1);
  }
  Members again = c.targets;
  correct(c.map, c.pool, c.targets, again);
  CHECK(again == c.targets);
}

// The lowest limit for each host with which a domain can hold all the members that it may.
size_t hostLimit(const Cluster& c, const std::string& domain) {
  std::map<std::string, size_t> ofHost;
  std::vector<size_t> ranks;
  for (const auto& [id, osd] : c.map.osds)
    if (osd.in && osd.domain(c.pool.failureDomain) == domain) ranks.push_back(++ofHost[osd.host]);
  std::ranges::sort(ranks);
  return ranks.at(std::min<size_t>(c.pool.perDomain, ranks.size()) - 1);
}

void checkLimits(const Cluster& c) {
  const auto domainOf = [&](OsdId id) { return c.map.osd(id)->domain(c.pool.failureDomain); };
  const size_t width = std::min(c.pool.width(), possibleWidth(c.map, c.pool));
  std::map<OsdId, size_t> hostLimits;
  for (const auto& o : candidates(c.map, c.pool)) hostLimits[o.id] = hostLimit(c, domainOf(o.id));
  for (const auto& group : c.targets) {
    REQUIRE(group.size() == width);
    REQUIRE(std::set(group.begin(), group.end()).size() == width);
    std::map<std::string, size_t> inDomain, onHost;
    for (OsdId id : group) {
      REQUIRE(++inDomain[domainOf(id)] <= c.pool.perDomain);
      REQUIRE(++onHost[c.map.osd(id)->host] <= hostLimits.at(id));
    }
    REQUIRE(std::ranges::is_partitioned(group, [&](OsdId id) {
      return c.pool.ssdCopies != 0 ? c.isSsd(id) : domainOf(id) == c.pool.primaryDomain;
    }));
  }
  Members again = c.targets;
  correct(c.map, c.pool, c.targets, again);
  REQUIRE(again == c.targets);
}

// The most members of one class that a group can have.
size_t seatsOfClass(const Cluster& c, bool ssd) {
  std::map<std::string, size_t> inDomain, onHost;
  size_t seats = 0;
  for (const auto& [id, osd] : c.map.osds) {
    const std::string domain = osd.domain(c.pool.failureDomain);
    seats += osd.in && c.isSsd(id) == ssd && ++onHost[osd.host] <= hostLimit(c, domain) &&
             ++inDomain[domain] <= c.pool.perDomain;
  }
  return seats;
}

void checkHybrid(const Cluster& c) {
  checkLimits(c);
  const size_t width = c.targets.front().size();
  if (width < c.pool.width()) return;
  const size_t due = std::clamp<size_t>(
      c.pool.ssdCopies, width - std::min(width, seatsOfClass(c, false)), seatsOfClass(c, true));
  for (const auto& group : c.targets)
    REQUIRE(std::ranges::count_if(group, [&](OsdId id) { return c.isSsd(id); }) == due);
}

}  // namespace

TEST_CASE("targets: shares are what weights say, and changes move what they must") {
  size_t moved = 0, must = 0;
  for (uint64_t seed = 1; seed <= 60; ++seed) {
    CAPTURE(seed);
    Cluster c(seed, 1, 64);
    c.pool.replicas = static_cast<uint16_t>(1 + c.below(6));
    c.pool.pgs.resize(size_t{64} << c.below(4));
    c.pool.failureDomain = static_cast<schema::FailureDomain>(c.below(3));
    const bool equal = c.below(2) == 0;
    const uint64_t hosts = 3 + c.below(12);
    auto add = [&] {
      const uint64_t host = c.below(hosts);
      c.add(equal ? 65536 : static_cast<uint32_t>(1000 + c.below(100'000)),
            "h" + std::to_string(host), "r" + std::to_string(host / 2));
    };
    for (uint64_t i = 3 + c.below(30); i > 0; --i) add();
    c.place();
    checkPlaced(c);
    for (int step = 0; step < 12; ++step) {
      CAPTURE(step);
      const auto it =
          std::next(c.map.osds.begin(), static_cast<ptrdiff_t>(c.below(c.map.osds.size())));
      const uint64_t change = c.below(9);
      CAPTURE(change);
      switch (change) {
        case 0:
        case 1:
          add();
          break;
        case 2:
          if (c.map.osds.size() > 1) c.map.osds.erase(it);
          break;
        case 3:
        case 4:
          it->second.in = !it->second.in;
          break;
        case 5:
          it->second.weight = static_cast<uint32_t>(1000 + c.below(100'000));
          break;
        case 6:
          c.pool.replicas = static_cast<uint16_t>(1 + c.below(6));
          break;
        case 7:
          it->second.up = !it->second.up;
          break;
        default:
          it->second.deviceClass = schema::DeviceClass::HDD;
          c.pool.anyClass = c.below(3) != 0;
      }
      const Members before = c.targets;
      c.place();
      checkPlaced(c);
      std::map<OsdId, size_t> had;
      for (const auto& l : before)
        for (OsdId o : l) ++had[o];
      const size_t moves = newMembers(before, c.targets);
      size_t needed = 0;
      for (auto [id, n] : c.copies()) needed += n - std::min(n, had[id]);
      // When the copy count drops, some groups move although none has to.
      auto tooMany = [&] {
        return static_cast<double>(moves) > 1.1 * static_cast<double>(needed) + 5;
      };
      // That estimate is the minimum, unless failure domains constrain the moves.
      if (tooMany()) needed = least(c, before, c.targets);
      CHECK_FALSE(tooMany());
      moved += moves;
      must += needed;
      if (change == 7) CHECK(before == c.targets);
    }
  }
  CHECK(static_cast<double>(moved) < 1.01 * static_cast<double>(must));
}

TEST_CASE("targets: a seventh OSD gets its share and nothing else moves, in every pool") {
  for (uint32_t id = 1; id <= 200; ++id) {
    Cluster c(id, 3, id % 2 == 0 ? 128 : 256);
    for (int i = 0; i < 6; ++i) c.add();
    c.place();
    for (auto [osd, n] : c.copies()) CHECK(n == c.pool.pgs.size() / 2);
    const Members before = c.targets;
    const OsdId added = c.add();
    c.place();
    checkPlaced(c);
    CHECK(newMembers(before, c.targets) == c.copies()[added]);
  }
}

TEST_CASE("targets: what one OSD holds is spread over all others, however the cluster grew") {
  constexpr size_t kOsds = 20, kGroups = 2048;
  Cluster c(9, 3, kGroups);
  while (c.map.osds.size() < kOsds) {
    c.add();
    c.place();
  }
  std::map<std::pair<OsdId, OsdId>, size_t> together;
  for (const auto& l : c.targets)
    for (OsdId a : l)
      for (OsdId b : l)
        if (a < b) ++together[{a, b}];
  constexpr size_t kPairs = kOsds * (kOsds - 1) / 2, kEach = kGroups * 3 / kPairs;
  CHECK(together.size() == kPairs);
  for (auto [pair, n] : together) {
    CHECK(n > kEach / 3);
    CHECK(n < kEach * 2);
  }
}

TEST_CASE("targets: with fewer domains than copies groups are short rather than unsafe") {
  Cluster c(1, 3, 128);
  c.pool.failureDomain = schema::FailureDomain::HOST;
  c.add(10, "a");
  c.add(10, "a");
  const OsdId alone = c.add(10, "b");
  c.place();
  checkPlaced(c);
  CHECK(c.copies()[alone] == 128);
  const OsdId third = c.add(10, "c");
  c.place();
  checkPlaced(c);
  CHECK(c.copies()[third] == 128);
}

TEST_CASE("targets: a member that moved to the host of another one makes room") {
  Cluster c(1, 2, 128);
  c.pool.failureDomain = schema::FailureDomain::HOST;
  for (const char* host : {"a", "b", "c", "d"}) c.add(10, host);
  c.place();
  c.map.osds[OsdId{2}].host = "a";
  c.place();
  checkPlaced(c);
}

// All OSDs that were out return before any of their data is rebuilt, so no copy has moved.
TEST_CASE("targets: who was out and is in again gets back what it held") {
  for (const uint32_t out : {1u, 2u, 4u, 10u}) {
    CAPTURE(out);
    size_t anew = 0, stopped = 0;
    constexpr uint64_t kClusters = 20;
    for (uint64_t seed = 1; seed <= kClusters; ++seed) {
      Cluster c(seed, 3, 512);
      for (int i = 0; i < 10; ++i) c.add();
      c.place();
      const Members held = c.targets;
      auto put = [&](bool in) {
        for (uint32_t id = 1; id <= out; ++id) {
          c.map.osds[OsdId{id}].in = in;
          correct(c.map, c.pool, held, c.targets);
        }
      };
      put(false);
      put(true);
      anew += newMembers(held, c.targets);
      for (size_t g = 0; g < held.size(); ++g) {
        const auto intact = std::ranges::count_if(
            c.targets[g], [&](OsdId id) { return std::ranges::count(held[g], id) != 0; });
        stopped += intact < 2 ? 1 : 0;
      }
    }
    CHECK(anew <= kClusters * 512 * 3 / 25);
    CHECK(stopped == 0);
  }
}

// Every member of an MDS group and every replay of the log must compute the same lists.
TEST_CASE("targets: the same changes give the same lists for ever") {
  Cluster c(1, 3, 256);
  for (uint32_t i = 1; i <= 7; ++i) {
    c.add(1000 * i, "h" + std::to_string(i % 5));
    c.place();
  }
  uint64_t digest = 0;
  for (const auto& l : c.targets)
    for (OsdId o : l) digest = mix64(digest ^ o.value);
  CHECK(digest == 504923922401958030ull);
}

TEST_CASE("targets: several members in a domain keep all limits, under random changes") {
  size_t moved = 0, must = 0;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    CAPTURE(seed);
    Cluster c(seed, static_cast<uint16_t>(3 + seed % 10), 1U << (seed % 8));
    const bool racks = c.below(2) == 0;
    c.pool.failureDomain = racks ? schema::FailureDomain::RACK : schema::FailureDomain::HOST;
    c.pool.perDomain = static_cast<uint16_t>(2 + c.below(3));
    const uint64_t hosts = 2 + c.below(10), rackCount = 2 + c.below(3);
    const auto add = [&] {
      const uint64_t host = c.below(hosts);
      c.add(static_cast<uint32_t>(1000 + c.below(100'000)), "h" + std::to_string(host),
            "r" + std::to_string(host % rackCount));
    };
    for (uint64_t i = 3 + c.below(30); i > 0; --i) add();
    c.place();
    for (int step = 0; step < 10; ++step) {
      CAPTURE(step);
      checkLimits(c);
      const Members before = c.targets;
      auto had = c.copies();
      OsdEntry& osd = c.map.osds.at(OsdId(static_cast<uint32_t>(1 + c.below(c.last))));
      const uint64_t change = c.below(4);
      if (change == 0) add();
      if (change == 1) osd.in = !osd.in;
      if (change == 2) osd.weight = static_cast<uint32_t>(1000 + c.below(100'000));
      if (change == 3) c.pool.primaryDomain = osd.domain(c.pool.failureDomain);
      c.place();
      if (change == 3) CHECK(newMembers(before, c.targets) == 0);
      moved += newMembers(before, c.targets);
      for (auto [id, n] : c.copies()) must += n - std::min(n, had[id]);
    }
  }
  CHECK(static_cast<double>(moved) < 1.1 * static_cast<double>(must));
}

TEST_CASE("targets: two sites share the copies evenly, and one of them the primaries") {
  Cluster c(1, 4, 240);
  c.pool.failureDomain = schema::FailureDomain::RACK;
  c.pool.perDomain = 2;
  c.pool.primaryDomain = "east";
  for (int i = 0; i < 6; ++i) c.add(65536, "e" + std::to_string(i % 3), "east");
  for (int i = 0; i < 8; ++i) c.add(65536, "w" + std::to_string(i % 2), "west");
  c.place();
  checkLimits(c);
  std::map<OsdId, size_t> led;
  for (const auto& group : c.targets) ++led[group.front()];
  for (auto [id, n] : c.copies()) {
    CHECK(n == (id.value <= 6 ? 80 : 60));
    CHECK(led[id] == (id.value <= 6 ? 40 : 0));
  }
}

TEST_CASE("targets: hybrid groups have the right classes whenever the domains allow it") {
  size_t moved = 0, must = 0;
  for (uint64_t seed = 1; seed <= 150; ++seed) {
    CAPTURE(seed);
    Cluster c(seed, static_cast<uint16_t>(2 + seed % 3), 64);
    c.pool.ssdCopies = static_cast<uint16_t>(1 + c.below(c.pool.spare()));
    c.pool.failureDomain = static_cast<schema::FailureDomain>(1 + c.below(2));
    c.pool.perDomain = static_cast<uint16_t>(1 + c.below(c.pool.spare()));
    const uint64_t hosts = 2 + c.below(9);
    const auto add = [&] {
      const uint64_t lot = c.below(100'000);
      c.addDisk(lot % 3 == 0, static_cast<uint32_t>(1000 + lot), c.below(hosts));
    };
    for (uint64_t i = 2 + c.below(24); i > 0; --i) add();
    for (int step = 0; step < 8; ++step) {
      const Members before = c.targets;
      auto had = c.copies();
      if (c.below(2) == 0)
        add();
      else
        c.map.osds[OsdId(static_cast<uint32_t>(1 + c.below(c.last)))].in ^= true;
      c.place();
      checkHybrid(c);
      if (step == 0) continue;
      moved += newMembers(before, c.targets);
      for (auto [id, has] : c.copies()) must += has - std::min(has, had[id]);
    }
  }
  CHECK(moved < must * 105 / 100);
}

TEST_CASE("targets: a hybrid pool on equal hosts is even, and moves little") {
  for (const uint64_t hosts : {3, 4, 12}) {
    CAPTURE(hosts);
    Cluster c(hosts, 3, 1024);
    c.pool.failureDomain = schema::FailureDomain::HOST;
    for (uint64_t i = 0; i < hosts * 4; ++i) c.addDisk(false, 8 << 16, i % hosts);
    c.place();
    const auto moves = [&] {
      const Members before = c.targets;
      c.place();
      checkHybrid(c);
      return newMembers(before, c.targets);
    };
    for (uint64_t i = 0; i < hosts * 2; ++i) c.addDisk(true, 1 << 16, i % hosts);
    c.pool.ssdCopies = 1;
    CHECK(moves() < 1024 * 105 / 100);
    const size_t share = 512 / hosts;
    for (auto [id, has] : c.copies()) CHECK((has == share || has == share + 1));
    for (const uint32_t lost : {1u, c.last}) {
      c.map.osds[OsdId(lost)].in = false;
      // On three hosts, a copy that changes its host displaces one of the other class.
      CHECK(moves() < (hosts == 3 ? share * 2 : share * 3 / 2));
    }
    for (auto& [id, osd] : c.map.osds) osd.in &= osd.host != "h1";
    CHECK((moves() == 0) == (hosts == 3));
  }
}
