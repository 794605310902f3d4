#include "osd/service/peer_routes.h"

#include <algorithm>

#include "common/logging/log.h"
#include "common/schema/osd.capnp.h"

namespace cairn::osd {

namespace {
constexpr Duration kRouteTick = 250ms, kRouteTimeout = 1s, kLongestRoutePause = 60s;
constexpr Duration kLongestPenalty = 30min;
constexpr Duration kRouteProven = 2h;  // failures that lie further apart do not raise the penalty
constexpr size_t kRoutesTestedAtOnce = 32;
// Fills several jumbo frames. With a wrong MTU, a network delivers only small packets.
constexpr size_t kRouteTestBytes = 64 * kKiB;
}  // namespace

std::optional<Endpoint> PeerRoutes::to(const OsdEntry& peer) {
  if (own_.empty()) return std::nullopt;
  Route& route = routes_[peer.id];
  if (route.incarnation != peer.incarnation) route = {peer.incarnation};
  // A route in use is tested again only when it is idle. A test could time out on a busy link.
  if (route.tested) route.nextTest = env_.reactor.now() + kLongestRoutePause;
  return route.tested;
}

// Each such failure takes members out of their groups. So a network that keeps failing between good
// tests is avoided for longer and longer.
void PeerRoutes::failed(OsdId peer, const Endpoint& at) {
  const auto it = routes_.find(peer);
  if (it == routes_.end() || it->second.tested != at) return;
  Route& route = it->second;
  route.tested.reset();
  route.problem = "was not reachable at " + at.text();
  env_.log.warning("not using the peer network", {{"osd", peer.value}, {"reason", route.problem}});
  const TimePoint now = env_.reactor.now();
  if (now - std::exchange(route.failedAt, now) > kRouteProven) route.penalty = {};
  route.penalty = std::clamp<Duration>(4 * route.penalty, 5s, kLongestPenalty);
  route.nextTest = now + route.penalty;
}

std::string PeerRoutes::problem() const {
  for (const auto& [id, route] : routes_)
    if (!route.problem.empty()) return "osd." + std::to_string(id.value) + " " + route.problem;
  return ownProblem_;
}

Task<void> PeerRoutes::run(std::function<Result<Endpoint>()> listen) {
  while (own_.empty() && !stopped_.isSet()) {
    const auto at = listen();
    if (at) own_ = at->text();
    ownProblem_ = at ? "" : at.error().message;
    if (!at) co_await stopped_.waitFor(1s);
  }
  while (!co_await stopped_.waitFor(kRouteTick)) {
    std::vector<Task<void>> tests;
    for (auto it = routes_.begin(); it != routes_.end();) {
      const OsdEntry* peer = map_.map() ? map_.map()->osd(it->first) : nullptr;
      if (peer == nullptr || !peer->up || peer->incarnation != it->second.incarnation) {
        it = routes_.erase(it);
        continue;
      }
      if (it->second.nextTest <= env_.reactor.now() && tests.size() < kRoutesTestedAtOnce)
        tests.push_back(test(*peer));
      ++it;
    }
    if (!tests.empty()) co_await whenAll(env_.reactor, std::move(tests));
  }
}

Task<void> PeerRoutes::test(OsdEntry peer) {
  const auto address = co_await ping(peer.id, peer.addr, 0);
  std::string problem = "has no address in it";
  if (address && !address->empty()) {
    const auto reached = co_await ping(peer.id, *address, kRouteTestBytes);
    problem = reached ? "" : "is not reachable: " + reached.error().message;
  }
  Route& route = routes_.at(peer.id);
  // A use or a failure during the test has set a new time.
  const TimePoint now = env_.reactor.now();
  if (route.incarnation != peer.incarnation || route.nextTest > now) co_return;
  route.pause = problem.empty() ? 0s : std::clamp(2 * route.pause, kRouteTick, kLongestRoutePause);
  route.nextTest = now + (problem.empty() ? kLongestRoutePause : route.pause);
  if (!address) co_return;  // that says nothing about the peer network
  if (problem.empty() && !route.tested)
    env_.log.info("using the peer network", {{"osd", peer.id.value}, {"address", *address}});
  if (!problem.empty() && route.problem.empty())
    env_.log.warning("not using the peer network", {{"osd", peer.id.value}, {"reason", problem}});
  route.tested.reset();
  if (problem.empty()) route.tested = parseEndpoint(*address).value();
  route.problem = std::move(problem);
}

// Returns OsdReply.peerAddr. The connection has no id, so it does not supersede that of Peers.
Task<Result<std::string>> PeerRoutes::ping(OsdId peer, std::string address, size_t payloadBytes) {
  const auto at = parseEndpoint(address);
  CO_TRY(at);
  RpcClient::Options options;
  options.to = *at;
  options.self.cluster = cluster_;
  options.connectTimeout = kRouteTimeout;
  RpcClient client(env_, std::move(options));
  OutMessage request;
  request.body<schema::OsdRequest>().setPing();
  if (payloadBytes != 0) request.addPayload(env_.buffers.zeroed(payloadBytes));
  const auto reply = co_await client.call(std::move(request), kRouteTimeout);
  co_await client.close();
  CO_TRY(reply);
  if (client.peerIdentity().role != schema::Hello::Role::OSD ||
      client.peerIdentity().peer != peer.value)
    co_return fail(Errc::kUnavailable, "another daemon listens at " + address);
  try {
    co_return std::string(reply->body<schema::OsdReply>().getPeerAddr().cStr());
  } catch (const kj::Exception&) {
    co_return fail(Errc::kBadMessage, "the reply from " + address + " is not readable");
  }
}

}  // namespace cairn::osd
