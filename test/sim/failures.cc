#include "test/sim/failures.h"

#include <algorithm>
#include <numeric>
#include <string>

#include "test/sim/redundancy.h"

namespace cairn::sim::test {

Duration upTo(SimWorld& world, Duration most) {
  return Duration(static_cast<int64_t>(world.random().below(static_cast<uint64_t>(most.count()))));
}

void killDaemon(Load& load) {
  SimCluster& c = load.cluster;
  SimWorld& world = c.world;
  const size_t which = world.random().below(c.osds() + 1);
  const bool isMds = which == c.osds();
  SimNode& node = isMds ? c.mdsNode() : c.osdNode(which);
  if (world.chance(0.3)) {
    // Crash in the middle of a database operation, if one happens soon.
    world.crashDuringKv(node, world.random().below(20), Crash::kProcess);
    world.runUntil([&node] { return !node.alive(); }, upTo(world, 2s));
  }
  world.kill(node);
  isMds ? c.endMds() : c.endOsd(which);
  load.go(upTo(world, world.chance(0.2) ? 4s : 300ms));
  isMds ? c.startMds() : c.startOsd(which);
}

namespace {

void slowDisk(SimWorld& world, const std::string& host, Duration lasts) {
  DiskOptions& disk = world.machine(host).disk.options;
  for (Duration* latency : {&disk.readLatency, &disk.writeLatency, &disk.syncLatency})
    *latency = upTo(world, 500ms);
  world.after(lasts, [&disk] { disk = {}; });
}

}  // namespace

void disturb(Load& load, Duration most) {
  SimCluster& c = load.cluster;
  SimWorld& world = c.world;
  std::vector<std::string> hosts = c.daemonHosts();
  for (size_t m = 0; m < c.options().clients; ++m) hosts.push_back(SimCluster::clientHost(m));
  const std::string a = hosts[world.random().below(hosts.size())];
  const std::string b = hosts[world.random().below(hosts.size())];
  const Duration lasts = upTo(world, most);
  switch (world.random().below(7)) {
    case 0:
      if (a != b) world.network().cut(a, b);
      break;
    case 1:
      if (a != b) world.network().cutOneWay(a, b);
      break;
    case 2: {
      std::vector<std::string> rest;
      for (const auto& h : hosts)
        if (h != a) rest.push_back(h);
      world.network().partition({a}, rest);
      break;
    }
    case 3:
      if (a != b) world.network().reset(a, b);
      return;
    case 4:
      if (a == b) return;
      world.network().link(a, b).clog = upTo(world, 200ms);
      break;
    case 5:
      slowDisk(world, a, lasts);
      return;
    default:
      for (const auto& node : world.nodes())
        if (node->alive() && node->host() == a) {
          SimNode& paused = *node;
          world.pause(paused);
          world.after(lasts, [&world, &paused] { world.resume(paused); });
        }
      return;
  }
  world.after(lasts, [&world, a, b] {
    world.network().healAll();
    if (a != b) world.network().link(a, b).clog = {};
  });
}

void untilStaged(Load& load) {
  SimCluster& c = load.cluster;
  if (!c.options().striped) return;
  // Each look searches all stores, which is too slow to do after every event.
  const auto found = [&c, next = c.world.now()]() mutable {
    if (c.world.now() < next) return false;
    next = c.world.now() + 100us;
    return c.withStaged().has_value();
  };
  if (c.world.runUntil(found, 2s)) c.world.run(upTo(c.world, 2ms));  // reach a later round
}

namespace {

// A random duration from 10 us to 300 ms. Each order of magnitude is equally likely.
Duration ofAnyOrder(SimWorld& world) {
  return upTo(world, 20us * (1u << world.random().below(15)));
}

// Usually slows the writes of one disk for a moment. The changes that wait for it hold back the
// committed number, which leaves many later changes for the next primary to resolve.
void holdBack(SimCluster& c) {
  if (c.world.chance(0.3)) return;
  DiskOptions& disk =
      c.world.machine(SimCluster::osdHost(c.world.random().below(c.osds()))).disk.options;
  disk.writeLatency = disk.syncLatency = 500ms;
  c.world.after(300ms, [&disk] { disk = {}; });
  c.world.run(upTo(c.world, 300ms));
}

// Like runUntil(), for a predicate that is too expensive to evaluate after every event.
void lookUntil(SimWorld& world, Duration every, Duration limit,
               const std::function<bool()>& found) {
  const TimePoint end = world.now() + limit;
  while (world.now() < end && !found()) world.run(every);
}

void intoTakingOver(SimCluster& c, const std::function<bool()>& over) {
  lookUntil(c.world, 100us, 4s, [&] { return over() || c.takingOver(); });
  const size_t staged = c.staged();
  if (staged == 0 || c.world.chance(0.5))
    c.world.run(ofAnyOrder(c.world));
  else  // wait until the leftover slots are being cleared
    lookUntil(c.world, 20us, 50ms, [&] { return over() || c.staged() < staged; });
}

}  // namespace

void untilTakingOver(Load& load) {
  intoTakingOver(load.cluster, [&load] { return load.over(); });
}

void killInTurn(Load& load) {
  SimCluster& c = load.cluster;
  SimWorld& world = c.world;
  std::vector<size_t> dead;
  holdBack(c);
  untilStaged(load);
  for (uint64_t i = 0, count = 2 + world.random().below(3); i < count; ++i) {
    const auto busy = world.chance(0.5) ? c.takingOver() : std::nullopt;
    const size_t next = busy.value_or(world.random().below(c.osds()));
    if (std::ranges::count(dead, next) == 0) {
      world.kill(c.osdNode(next));
      c.endOsd(next);
      dead.push_back(next);
    }
    // Limit the number of dead OSDs, so that the cluster usually keeps serving.
    if (dead.size() > mayBeAway(c.options()) || world.chance(0.3)) {
      c.startOsd(dead.front());
      dead.erase(dead.begin());
    }
    untilTakingOver(load);
  }
  for (size_t i : dead) {
    c.startOsd(i);
    load.go(ofAnyOrder(world));
  }
}

void losePowerInTurn(SimCluster& c) {
  holdBack(c);
  c.losePower();
  while (c.world.chance(0.6)) {
    c.startAll();
    intoTakingOver(c, [] { return false; });
    c.losePower();
  }
}

std::vector<size_t> someOsds(SimCluster& c, size_t count) {
  std::vector<size_t> rest(c.osds()), chosen;
  std::iota(rest.begin(), rest.end(), size_t{0});
  for (size_t i = 0; i < count; ++i) {
    const auto at = rest.begin() + static_cast<ptrdiff_t>(c.world.random().below(rest.size()));
    chosen.push_back(*at);
    rest.erase(at);
  }
  return chosen;
}

void sendAway(SimCluster& c, const std::vector<size_t>& which,
              const std::function<void()>& meanwhile) {
  SimWorld& world = c.world;
  std::vector<size_t> dead;
  std::vector<SimNode*> still;
  for (size_t i : which) {
    if (world.chance(0.5)) {
      still.push_back(&c.osdNode(i));
      world.pause(c.osdNode(i));
    } else {
      dead.push_back(i);
      world.kill(c.osdNode(i));
      c.endOsd(i);
    }
  }
  meanwhile();
  for (SimNode* node : still) world.resume(*node);
  for (size_t i : dead) c.startOsd(i);
}

void longAbsence(Load& load, size_t most) {
  SimCluster& c = load.cluster;
  const auto which = someOsds(c, 1 + c.world.random().below(most));
  const Duration lasts = 2s + upTo(c.world, 10s);
  if (c.world.chance(0.7)) untilStaged(load);
  sendAway(c, which, [&] { load.go(lasts); });
}

DiskFaults lies(SimCluster& c, size_t osd) {
  DiskFaults f = c.dataOnly(osd);
  for (double* fault : {&f.flipOnWrite, &f.lostWrite, &f.misdirected, &f.unreadable})
    if (c.world.chance(0.5)) *fault = 0.05;
  return f;
}

}  // namespace cairn::sim::test
