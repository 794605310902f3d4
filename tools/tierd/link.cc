#include "tools/tierd/link.h"

#include <algorithm>

#include "common/cluster/cloud_patience.h"

namespace cairn::tiering {
namespace {

// A request may wait for a client to flush, which the MDS allows for a minute.
constexpr Duration kMdsTimeout = 90s;
constexpr Duration kOsdTimeout = 20s;
constexpr int kMaxRefusals = 5;
// OSDs report their load with each heartbeat; a shorter time may contain none.
constexpr Duration kLoadWindow = 450ms;

RpcClient::Options optionsFor(const Endpoint& to, Duration silence) {
  RpcClient::Options options;
  options.to = to;
  options.silenceTimeout = silence;
  return options;
}

void appendPolicies(const InMessage& reply, std::vector<PlacedPolicy>& out) {
  for (auto p : tierReply(reply).getPolicies()) {
    std::string path(p.getPath().begin(), p.getPath().end());
    if (path.empty()) path = "inode " + std::to_string(p.getIno());
    out.push_back({Policy::read(p), p.getDirectory(), std::move(path)});
  }
}

}  // namespace

Policy effective(const std::vector<PlacedPolicy>& path, WallNs now) {
  Policy out;
  for (const PlacedPolicy& own : path) out = out.refinedBy(own.policy, now);
  return out;
}

schema::TierReply::Reader tierReply(const InMessage& message) {
  return message.body<schema::MdsReply>().getTier().getAs<schema::TierReply>();
}

Link::Link(Env& env, const std::vector<Endpoint>& servers)
    : env_(env), mds_(env, servers, optionsFor({}, kMdsTimeout)), refreshing_(env.reactor) {}

Task<void> Link::close() {
  if (std::exchange(closed_, true)) co_return;
  co_await mds_.close();
  for (auto& [address, client] : osds_) co_await client->close();
}

Task<Result<InMessage>> Link::askMds(std::function<void(schema::MdsRequest::Builder)> fill) {
  if (closed_) co_return fail(Errc::kCanceled);
  const auto make = [&] {
    OutMessage message;
    auto request = message.body<schema::MdsRequest>();
    if (nameCaller != nullptr) nameCaller(request.initCaller());
    fill(request);
    return message;
  };
  auto reply = co_await mds_.callAny(make, kMdsTimeout);
  if (reply) barrier_ = std::max(barrier_, MapEpoch(reply->body<schema::MdsReply>().getBarrier()));
  if (reply || !reply.error().retryable() || reply.error().code == Errc::kBusyTryLater)
    co_return reply;
  co_return fail(Errc::kUnavailable, "no metadata server answers: " + reply.error().message +
                                         "; start the cluster or check the address");
}

Task<Result<InMessage>> Link::ask(Fill fill) {
  auto reply = co_await askMds([&](schema::MdsRequest::Builder request) {
    fill(request.initTier().initAs<schema::TierRequest>());
  });
  if (!reply && reply.error().code == Errc::kNotSupported)
    reply.error().message = "the metadata server does not support tiering: update cairn-mds";
  co_return reply;
}

Task<Result<InMessage>> Link::state(std::function<void(schema::TierRequest::State::Builder)> fill) {
  auto reply = co_await ask([&](auto request) { fill(request.initState()); });
  CO_TRY(reply);
  const auto state = tierReply(*reply).getState();
  heard_ = env_.reactor.now();
  clockNs_ = state.getNowNs();
  cluster_.paused = state.getPaused();
  cluster_.version = state.getVersion();
  cluster_.daemons.clear();
  for (auto daemon : state.getDaemons()) cluster_.daemons.push_back(daemon.getId());
  noteLoad(state.getClientUs());
  if (state.hasMap()) {
    cluster_.map = std::make_shared<ClusterMap>(ClusterMap::read(state.getMap()));
    mapHeard_ = heard_;
  }
  co_return reply;
}

void Link::noteLoad(uint64_t clientUs) {
  if (heard_ - loadHeard_ < kLoadWindow) return;
  // The sum shrinks when a daemon stops. The load decays, to bridge short pauses of the clients.
  if (loadHeard_ != TimePoint{} && clientUs >= clientUs_) {
    const auto elapsedUs = static_cast<double>((heard_ - loadHeard_) / 1us);
    cluster_.load = std::max(static_cast<double>(clientUs - clientUs_) / elapsedUs,
                             std::min(cluster_.load, 1.0) / 4);
  }
  clientUs_ = clientUs;
  loadHeard_ = heard_;
}

Task<Result<void>> Link::refresh(Duration fresh) {
  auto guard = co_await refreshing_.lock();
  if (mapHeard_ == TimePoint{} || env_.reactor.now() - mapHeard_ >= fresh)
    CO_TRY(co_await state([](auto request) { request.setWithMap(true); }));
  co_return Result<void>{};
}

Task<Result<std::vector<PlacedPolicy>>> Link::policies(bool filePaths) {
  std::vector<PlacedPolicy> all;
  while (true) {
    auto reply = co_await ask([&](auto request) {
      auto args = request.initPolicies();
      args.setAfter(all.empty() ? 0 : all.back().policy.ino.value);
      args.setFilePaths(filePaths);
    });
    CO_TRY(reply);
    if (tierReply(*reply).getPolicies().size() == 0) co_return all;
    appendPolicies(*reply, all);
  }
}

Task<Result<std::vector<PlacedPolicy>>> Link::inherited(InodeId ino, InodeId directory,
                                                        bool paths) {
  auto reply = co_await ask([&](auto request) {
    auto args = request.initInherited();
    args.setIno(ino.value);
    args.setDirectory(directory.value);
    args.setPaths(paths);
  });
  CO_TRY(reply);
  std::vector<PlacedPolicy> path;
  appendPolicies(*reply, path);
  co_return path;
}

Task<Result<void>> Link::set(InodeId ino, std::function<void(schema::TierSet::Builder)> fill) {
  CO_TRY(co_await ask([&](auto request) {
    request.initSet().setIno(ino.value);
    fill(request.getSet());
  }));
  co_return Result<void>{};
}

Task<Result<InMessage>> Link::askOsd(std::string address, OutMessage request, Duration extraTime) {
  if (closed_) co_return fail(Errc::kCanceled);
  if (!osds_.contains(address)) {
    auto endpoint = parseEndpoint(address);
    CO_TRY(endpoint);
    osds_[address] = std::make_unique<RpcClient>(env_, optionsFor(*endpoint, kOsdTimeout));
  }
  co_return co_await osds_[address]->call(std::move(request), kOsdTimeout + extraTime);
}

Task<Result<InMessage>> Link::askMember(OsdId member, PoolId id, ChunkId chunk, FillOsd fill,
                                        Buffer payload) {
  for (int refusals = 0;; ++refusals) {
    const Pool* pool = map().pool(id);
    if (pool == nullptr) co_return fail(Errc::kUnavailable, "a chunk's pool is not in the map");
    const PgIndex pg = pool->pgOf(chunk);
    const PlacementGroup& group = pool->pgs[pg.value];
    const auto at = member ? std::ranges::find(group.osds, member) : group.osds.begin();
    const OsdEntry* osd = at == group.osds.end() ? nullptr : map().osd(*at);
    if (osd == nullptr || !osd->up)
      co_return fail(Errc::kUnavailable, "a group of pool " + pool->name +
                                             (member ? " has lost an OSD" : " has no primary"));
    OutMessage message;
    auto request = message.body<schema::OsdRequest>();
    request.setPool(id.value);
    request.setPg(pg.value);
    request.setPgEpoch(group.epoch.value);
    request.setMapEpoch(barrier_.value);  // no write of an expired client follows our read
    request.setBackground(true);
    fill(request);
    if (!payload.empty()) message.addPayload(payload);
    auto reply = co_await askOsd(osd->addr, std::move(message), patienceFor(pool->deviceClass));
    const Errc code = reply ? Errc::kOk : reply.error().code;
    if ((code != Errc::kStaleEpoch && code != Errc::kBusyTryLater) || refusals == kMaxRefusals)
      co_return reply;
    co_await sleepFor(env_.reactor, refusals * 50ms);
    CO_TRY(co_await refresh(0s));
  }
}

}  // namespace cairn::tiering
