#include "client/core/map_cache.h"

#include <algorithm>

#include "client/core/decode.h"

namespace cairn::client {

namespace {
constexpr Duration kLongestBeat = 5s;
constexpr Duration kShortestBeat = 100ms;
}  // namespace

MapCache::MapCache(Env& env, Session& session, Event& stop, TaskScope& scope,
                   std::function<void(const ClusterMap&)> onChanged)
    : reactor_(env.reactor),
      session_(session),
      stop_(stop),
      scope_(scope),
      onChanged_(std::move(onChanged)),
      map_(std::make_shared<ClusterMap>()),
      fetching_(env.reactor),
      news_(env.reactor) {}

Result<void> MapCache::take(const InMessage& reply, bool keepalive) {
  auto news = decode(reply, [&](const InMessage& m) -> Result<std::shared_ptr<const ClusterMap>> {
    auto body = m.body<schema::MdsReply>();
    if (keepalive ? !body.isKeepalive() : !body.isMap())
      return fail(Errc::kBadMessage, "unexpected reply to a request for the cluster map");
    auto answer = keepalive ? body.getKeepalive() : body.getMap();
    if (answer.getLeaseMs() != 0) lease_ = answer.getLeaseMs() * Duration(1ms);
    ClusterLimits limits;
    for (auto s : answer.getSettings()) limits.take(s.getName().cStr(), s.getValue());
    if (onLimits) onLimits(limits);
    nearlyFull_.clear();
    for (uint32_t pool : answer.getNearlyFull()) nearlyFull_.insert(PoolId{pool});
    freeing_ = answer.getFreeing();
    keptLeases_ = answer.getKeptLeases();
    clockNs_ = answer.getClockNs();
    clockAt_ = reactor_.now();
    if (keepalive && load() != nullptr) load()->want(answer.getWantsLoad());
    if (!answer.hasMap()) return std::shared_ptr<const ClusterMap>();
    return std::make_shared<const ClusterMap>(ClusterMap::read(answer.getMap()));
  });
  TRY(news);
  if (!*news || (*news)->epoch < map_->epoch) return {};
  if (!std::exchange(inherited_, false) && (*news)->epoch == map_->epoch) return {};
  map_ = std::move(*news);
  onChanged_(*map_);
  news_.fire();
  return {};
}

void MapCache::inherit(ClusterMap map, Duration lease) {
  map_ = std::make_shared<const ClusterMap>(std::move(map));
  lease_ = lease;
  inherited_ = true;
  poke();
}

Task<Result<void>> MapCache::refresh() {
  uint64_t before = fetches_;
  auto lock = co_await fetching_.lock();
  // If two fetches have ended meanwhile, the second began after this call, so its result is fresh
  // enough.
  if (fetches_ >= before + 2) co_return Result<void>{};
  auto reply = co_await session_.query([this](schema::MdsRequest::Builder request) {
    request.setMap(inherited_ ? 0 : map_->epoch.value);
  });
  ++fetches_;
  CO_TRY(reply);
  co_return take(*reply, false);
}

Task<void> MapCache::fetchQuietly() {
  (void)co_await refresh();  // on failure, the next reply or push announces the map again
  poked_ = false;
}

void MapCache::poke() {
  if (poked_ || stop_.isSet()) return;
  poked_ = true;
  scope_.spawn(fetchQuietly());
}

void MapCache::announced(MapEpoch epoch) {
  if (epoch > map_->epoch) poke();
}

Task<void> MapCache::keepAlive() {
  while (true) {
    Duration beat = lease_ == Duration::zero()
                        ? kShortestBeat
                        : std::clamp<Duration>(lease_ / 4, kShortestBeat, kLongestBeat);
    if (co_await stop_.waitFor(beat)) co_return;
    // A report resets the counts, and query() may call its function several times.
    capnp::MallocMessageBuilder message;
    auto report = message.initRoot<schema::Activity>();
    if (LoadSource* source = load()) source->report(report);
    auto reply = co_await session_.query([this, &report](schema::MdsRequest::Builder request) {
      auto alive = request.initKeepalive();
      alive.setMapEpoch(map_->epoch.value);
      const auto osds = unreached ? unreached() : std::map<OsdId, std::string>();
      auto list = alive.initUnreached(static_cast<uint32_t>(osds.size()));
      uint32_t i = 0;
      for (const auto& [id, reason] : osds) {
        list[i].setOsd(id.value);
        list[i++].setReason(reason);
      }
      alive.setActivity(report.asReader());
      activity().write(alive.getActivity());
    });
    if (reply) (void)take(*reply, true);  // an unreadable reply is ignored
  }
}

}  // namespace cairn::client
