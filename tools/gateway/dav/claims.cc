#include "tools/gateway/dav/claims.h"

#include <algorithm>

#include "tools/gateway/dav/names.h"

namespace cairn::dav {

Task<Claims::Guard> Claims::take(std::vector<std::string> paths) {
  std::vector<std::shared_ptr<Event>> earlier;
  for (const Claim& other : claims_)
    if (std::ranges::find_first_of(paths, other.paths, overlap) != paths.end())
      earlier.push_back(other.released);
  const auto own =
      claims_.insert(claims_.end(), {std::move(paths), std::make_shared<Event>(reactor_)});
  for (const auto& released : earlier) co_await released->wait();
  co_return Guard(nullptr, [this, own](void*) {
    own->released->set();
    claims_.erase(own);
  });
}

}  // namespace cairn::dav
