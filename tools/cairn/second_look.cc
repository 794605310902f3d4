#include "tools/cairn/second_look.h"

#include "common/reactor/sync.h"

namespace cairn::tools {

namespace {

// A member that does not confirm a mutation within 5 s is not in sync any more (osd/README.md).
constexpr Duration kUntilSettled = 6s;
constexpr int kLooks = 5;

}  // namespace

Task<Result<void>> SecondLook::look() {
  for (int i = 1; !suspects_.empty(); ++i) {
    co_await sleepFor(env_.reactor, kUntilSettled);
    CO_TRY(co_await lookOnce(i == kLooks));
  }
  co_return Result<void>{};
}

// Keeps undecided suspects for the next round, unless `last` is set.
Task<Result<void>> SecondLook::lookOnce(bool last) {
  auto map = co_await witnesses_.map();
  CO_TRY(map);
  TimePoint asked = env_.reactor.now();
  const MapEpoch begun = map->epoch;
  std::vector<Finding> standing, unclear;
  auto isUnclear = [&](Finding finding, const std::string& why) {
    if (last) {
      finding.trouble = Trouble::kUnclear;
      finding.text += "; this could not be confirmed: " + why;
    }
    (last ? standing_ : unclear).push_back(std::move(finding));
  };
  for (auto& finding : suspects_) {
    auto stands = co_await witnesses_.stands(*map, finding);
    if (stands) {
      if (*stands) standing.push_back(std::move(finding));
      continue;
    }
    if (!stands.error().retryable()) co_return fail(std::move(stands).error());
    isUnclear(std::move(finding), stands.error().text());
    // Refresh the map, or each query would wait again for a daemon that has died.
    if (env_.reactor.now() - asked < 1s) continue;
    map = co_await witnesses_.map();
    CO_TRY(map);
    asked = env_.reactor.now();
  }
  map = co_await witnesses_.map();
  CO_TRY(map);
  for (auto& finding : standing) {
    const auto group = map->group(finding.pool, finding.pg);
    if (group && (*group)->epoch > begun)
      isUnclear(std::move(finding), "its group keeps changing");
    else
      standing_.push_back(std::move(finding));
  }
  suspects_ = std::move(unclear);
  if (standing_.size() > kMost) {
    more_ = true;
    standing_.resize(kMost);
    suspects_.clear();
  }
  co_return Result<void>{};
}

}  // namespace cairn::tools
