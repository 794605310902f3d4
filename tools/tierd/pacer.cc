#include "tools/tierd/pacer.h"

#include <algorithm>

namespace cairn::tiering {
namespace {

// Requests of clients in service. Between the two loads the rests grow to their full length.
constexpr double kIdleLoad = 0.01, kFullLoad = 0.05;
// Well below the time after which the MDS ends a move that is not renewed.
constexpr Duration kLongestRest = 10s;

}  // namespace

bool Pacer::clientsBusy() const {
  return sharePercent_ < 100 && link_.cluster().load > kIdleLoad;
}

double Pacer::lanes() const {
  std::set<std::string_view> hosts;
  for (const auto& [id, osd] : link_.map().osds) hosts.insert(osd.host);
  return static_cast<double>(std::max<size_t>(hosts.size(), 1)) /
         static_cast<double>(std::max<size_t>(link_.cluster().daemons.size(), 1));
}

size_t Pacer::files() const {
  return clientsBusy() ? std::clamp<size_t>(static_cast<size_t>(lanes()), 1, kMaxFiles) : kMaxFiles;
}

Task<Result<void>> Pacer::rest(Duration worked, size_t moving, bool urgent) {
  const TimePoint began = link_.env().reactor.now();
  const double share = std::max(sharePercent_, urgent ? 50u : 1u) / 100.0;
  while (!stop_.isSet()) {
    CO_TRY(co_await link_.refresh());
    if (!clientsBusy()) co_return Result<void>{};
    const double crowd = urgent ? 1 : std::max(1.0, static_cast<double>(moving) / lanes());
    const double times = (crowd / share - 1) * std::min(1.0, link_.cluster().load / kFullLoad);
    const Duration rest =
        std::min(std::chrono::duration_cast<Duration>(worked * times), kLongestRest);
    const Duration left = began + rest - link_.env().reactor.now();
    if (left <= 0s) co_return Result<void>{};
    co_await stop_.waitFor(std::min<Duration>(left, 500ms));  // the clients may stop meanwhile
  }
  co_return fail(Errc::kCanceled);
}

}  // namespace cairn::tiering
