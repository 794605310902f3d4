#include "client/core/osd_links.h"

#include "common/logging/log.h"

namespace cairn::client {

namespace {
// An OSD answers pings while it works, so that this is the time it takes to notice a dead host.
constexpr Duration kSilence = 3s;
// The MDS marks a dead OSD as down much sooner.
constexpr Duration kUnreached = 10s;
constexpr Duration kRemembered = 1min;

// Another OSD would answer that our map is stale, and the request would be retried for ever.
Task<Result<void>> verifyOsd(RpcClient& client, OsdId expected) {
  const Identity& peer = client.peerIdentity();
  const bool isOsd = peer.role == schema::Hello::Role::OSD;
  if (isOsd && peer.peer == expected.value) co_return Result<void>{};
  const std::string found = isOsd ? "osd." + std::to_string(peer.peer) : "another daemon";
  co_return fail(Errc::kUnavailable, client.endpoint().text() + ": " + found +
                                         " answers there, not osd." +
                                         std::to_string(expected.value) +
                                         ". Check osd.advertise, and /etc/hosts on this machine");
}
}  // namespace

void OsdLinks::identify(Uuid cluster, uint64_t session) {
  self_.cluster = cluster;
  self_.peer = session;
  for (auto& [id, link] : links_) {
    if (!link.client) continue;  // its address could not be read
    link.client->setIdentity(self_);
    link.client->disconnect();
  }
}

Task<void> OsdLinks::retire(std::shared_ptr<RpcClient> client) {
  co_await client->close();
}

Result<std::shared_ptr<RpcClient>> OsdLinks::to(const OsdEntry& osd) {
  if (closed_) return fail(Errc::kCanceled, "unmounting");
  Link& link = links_[osd.id];
  if (link.client && link.addr == osd.addr) return link.client;
  auto where = parseEndpoint(osd.addr);
  if (!where)
    return fail(Errc::kUnavailable,
                "osd " + std::to_string(osd.id.value) + ": " + where.error().message);
  if (link.client) scope_.spawn(retire(std::move(link.client)));
  RpcClient::Options options;
  options.to = *where;
  options.self = self_;
  options.silenceTimeout = kSilence;
  options.waitsForSlowLink = true;
  options.onConnect = [id = osd.id](RpcClient& client) { return verifyOsd(client, id); };
  link = {.addr = osd.addr, .client = std::make_shared<RpcClient>(env_, std::move(options))};
  return link.client;
}

void OsdLinks::note(const OsdEntry& osd, const Result<InMessage>& outcome) {
  auto at = links_.find(osd.id);
  if (at == links_.end() || !at->second.client || closed_) return;
  Link& link = at->second;
  if (outcome || link.client->isConnected()) {
    if (link.logged) env_.log.info("the OSD is reachable again", {{"osd", osd.id.value}});
    link.unreachedSince.reset();
    link.logged = false;
    return;
  }
  const TimePoint now = env_.reactor.now();
  link.lastFailure = now;
  link.reason = outcome.error().message;
  if (!link.unreachedSince) link.unreachedSince = now;
  if (link.logged || now - *link.unreachedSince < kUnreached) return;
  link.logged = true;
  env_.log.warning("an OSD is up but unreachable: is its port open for this machine?",
                   {{"osd", osd.id.value}, {"addr", osd.addr}, {"reason", link.reason}});
}

std::map<OsdId, std::string> OsdLinks::unreached() const {
  std::map<OsdId, std::string> out;
  const TimePoint now = env_.reactor.now();
  for (const auto& [id, link] : links_)
    if (link.unreachedSince && now - *link.unreachedSince >= kUnreached &&
        now - link.lastFailure < kRemembered)
      out[id] = link.reason;
  return out;
}

void OsdLinks::follow(const ClusterMap& map) {
  for (auto& [id, link] : links_) {
    const OsdEntry* osd = map.osd(id);
    if (osd != nullptr && osd->up) continue;
    link.unreachedSince.reset();
    link.logged = false;
    if (link.client) link.client->disconnect();
  }
}

Task<void> OsdLinks::close() {
  closed_ = true;
  for (auto& [id, link] : links_)
    if (link.client) co_await link.client->close();
}

}  // namespace cairn::client
