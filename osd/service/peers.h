// The connections to the other OSDs: one for each peer, to the address that PeerRoutes chooses.
//
// Replication relies on the order of requests, but a request that timed out may still run at the
// peer. So this OSD drops the connection after a timeout. The peer finishes the requests of the
// dropped connection before it serves our next connection (common/wire/PROTOCOL.md). Thus no later
// request can overtake the request that timed out.
//
// A peer that could not be reached is called *suspect* until it answers again. One reactor thread.
// This object owns the RpcClient for each peer.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "common/base/env.h"
#include "common/wire/rpc.h"
#include "osd/service/disk_queue.h"
#include "osd/service/map_state.h"
#include "osd/service/peer_routes.h"

namespace cairn::osd {

class Peers {
 public:
  // `env` and `map` must outlive this object.
  Peers(Env& env, const MapState& map, Uuid cluster);
  Peers(const Peers&) = delete;
  Peers& operator=(const Peers&) = delete;

  // If the peer replies with an error, returns that Error. kUnavailable: the peer is unreachable or
  // timed out, and the outcome is unknown.
  Task<Result<InMessage>> call(OsdId to, OutMessage message, Duration timeout);
  // Pings a suspect peer. If the ping succeeds, clears the suspicion and returns true.
  Task<bool> probe(OsdId peer, Duration timeout);
  // Runs probe() in the background, unless an earlier ping() of the peer is still running. A
  // timeout drops the connection, so pass the timeout of ordinary calls.
  void ping(OsdId peer, Duration timeout);

  PeerRoutes& routes() { return routes_; }
  DiskQueues& disks() { return disks_; }
  [[nodiscard]] bool isSuspect(OsdId peer) const { return suspects_.contains(peer); }
  [[nodiscard]] const std::set<OsdId>& suspects() const { return suspects_; }
  // Records the nearlyFull flag from the peer's latest reply to a mutation. A recorded flag expires
  // after a few seconds; isNearlyFull() then returns false.
  void noteSpace(OsdId peer, bool nearlyFull);
  [[nodiscard]] bool isNearlyFull(OsdId peer) const;
  // Call after a map change. Fails the pending calls to OSDs that are down.
  void follow();

  // Fails the waiting calls and waits until all tasks of this object have ended.
  Task<void> close();

 private:
  // The switch of a peer's connection from the main network to the peer network. The switch would
  // fail the calls in flight on the old connection. So new calls wait, for a limited time, until
  // those calls have ended.
  struct Changeover {
    explicit Changeover(Reactor& reactor) : queue(reactor), idle(reactor) {}
    AsyncMutex queue;  // keeps the order of the waiting calls
    Event idle;
    size_t waiting = 0;
    TimePoint nextTry = {};
  };
  // True if calls are in flight on the main network, although the peer network works.
  bool busyOnDetour(OsdId to);
  Task<void> awaitChangeover(OsdId to, Changeover& change);
  Task<Result<InMessage>> attempt(OsdId to, OutMessage message, Duration timeout);
  Task<void> pingOnce(OsdId peer, Duration timeout);
  Result<std::shared_ptr<RpcClient>> client(OsdId to);
  static Task<Result<void>> verifyPeer(RpcClient& client, OsdId expected);
  static Task<void> retire(std::shared_ptr<RpcClient> client);

  Env& env_;
  const MapState& map_;
  const Uuid cluster_;
  PeerRoutes routes_;
  DiskQueues disks_{env_, map_};
  std::map<OsdId, std::shared_ptr<RpcClient>> clients_;
  std::map<OsdId, Changeover> changeovers_;
  std::map<OsdId, uint64_t> timeouts_;  // how often a timeout made us drop the connection
  std::set<OsdId> suspects_, pinging_;
  std::map<OsdId, TimePoint> saidNearlyFull_;
  bool closed_ = false;
  TaskScope scope_;
};

}  // namespace cairn::osd
