#include "common/net/lobby.h"

#include <algorithm>
#include <utility>

namespace cairn {

Lobby::Guest::Guest(Lobby& lobby, const std::string& peer, std::function<void()> close)
    : lobby_(lobby), host_(peer.substr(0, peer.rfind(':'))), close_(std::move(close)) {}

void Lobby::Guest::enter(TimePoint now) {
  if (std::exchange(inside_, true)) return;
  since_ = now;
  auto& guests = lobby_.hosts_[host_];
  at_ = guests.insert(guests.end(), this);
  ++lobby_.size_;
}

void Lobby::Guest::leave() {
  if (!std::exchange(inside_, false)) return;
  const auto host = lobby_.hosts_.find(host_);
  host->second.erase(at_);
  if (host->second.empty()) lobby_.hosts_.erase(host);
  --lobby_.size_;
}

bool Lobby::evictOne(TimePoint enteredBy) {
  const auto chosen = std::ranges::max_element(hosts_, {}, [enteredBy](const auto& host) {
    const TimePoint since = host.second.front()->since_;
    return std::tuple(since <= enteredBy, host.second.size(), enteredBy - since);
  });
  if (chosen == hosts_.end() || chosen->second.front()->since_ > enteredBy) return false;
  Guest& oldest = *chosen->second.front();
  oldest.leave();
  oldest.close_();
  return true;
}

}  // namespace cairn
