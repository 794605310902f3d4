// Decides for each other OSD whether to reach it through osd.peer_network. One reactor thread.
//
// The cluster map lists only each OSD's main address. An OSD reports its address in the peer
// network when it answers a ping. That address is used once it has passed a test. After a failure,
// traffic takes a *detour* over the main address. So a broken peer network stops nothing.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>

#include "common/base/env.h"
#include "common/wire/rpc.h"
#include "osd/service/map_state.h"

namespace cairn::osd {

class PeerRoutes {
 public:
  // `env` and `map` must outlive this object.
  PeerRoutes(Env& env, const MapState& map, Uuid cluster)
      : env_(env), map_(map), cluster_(cluster), stopped_(env.reactor) {}

  // Tests routes until stop(). `listen` makes this OSD listen in the peer network, and returns its
  // address there. It is called until it succeeds, because the interface may come up late.
  Task<void> run(std::function<Result<Endpoint>()> listen);
  void stop() { stopped_.set(); }

  // This OSD's address in the peer network; empty if it has none.
  [[nodiscard]] const std::string& ownAddress() const { return own_; }
  // The peer's tested address, if it has one. The first call makes run() test this peer.
  std::optional<Endpoint> to(const OsdEntry& peer);
  // Call when a connection to the peer at the address `at` has failed.
  void failed(OsdId peer, const Endpoint& at);
  // One reason why traffic takes a detour; empty if none is known.
  [[nodiscard]] std::string problem() const;

 private:
  struct Route {
    uint64_t incarnation = 0;  // a restart of the peer resets the route
    std::optional<Endpoint> tested = {};
    std::string problem = {};
    TimePoint nextTest = {}, failedAt = {};
    Duration pause = {};    // after a failed test
    Duration penalty = {};  // after a failure in use
  };
  Task<void> test(OsdEntry peer);
  Task<Result<std::string>> ping(OsdId peer, std::string address, size_t payloadBytes);

  Env& env_;
  const MapState& map_;
  const Uuid cluster_;
  std::string own_, ownProblem_;
  std::map<OsdId, Route> routes_;
  Event stopped_;
};

}  // namespace cairn::osd
