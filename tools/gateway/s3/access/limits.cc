#include "tools/gateway/s3/access/limits.h"

#include "common/config/config.h"
#include "tools/gateway/http_input.h"

namespace cairn::s3 {

namespace {
// A request that waits for a rate keeps its connection, and a port has only 512.
constexpr uint64_t kConcurrencyWithRates = 128;
}  // namespace

bool GivenLimits::hasSetting(std::string_view name) {
  return name == "read_limit" || name == "write_limit" || name == "request_limit" ||
         name == "concurrency_limit";
}

Result<void> GivenLimits::set(const std::string& name, const std::string& value) {
  if (name == "read_limit" || name == "write_limit") {
    const auto bytes = parseBytes(value);
    if (!bytes || !client::checkLimits({.readBytesPerSec = *bytes}))
      return fail(Errc::kInvalid,
                  name + " must be a size such as 50MiB, from 64KiB to 1TiB, or 0 for no limit");
    (name == "read_limit" ? read : write) = *bytes;
    return {};
  }
  const auto number = gateway::wholeNumber(value);
  if (!number) return fail(Errc::kInvalid, name + " must be a whole number, or 0 for no limit");
  (name == "request_limit" ? requests : concurrency) = number;
  return {};
}

std::optional<Limits> LimitTable::of(const std::string& account) const {
  const auto found = byAccount.find(account);
  if (found == byAccount.end() && !account.empty()) return std::nullopt;
  const GivenLimits own = found == byAccount.end() ? GivenLimits{} : found->second;
  const GivenLimits common = defaults.value_or(GivenLimits{});
  const auto choose = [&](auto limit, uint64_t absent = 0) {
    return (own.*limit).value_or((common.*limit).value_or(absent));
  };
  const client::RateLimits rates{choose(&GivenLimits::read), choose(&GivenLimits::write),
                                 choose(&GivenLimits::requests)};
  const bool hasRate = rates != client::RateLimits{};
  return Limits{rates, choose(&GivenLimits::concurrency, hasRate ? kConcurrencyWithRates : 0)};
}

}  // namespace cairn::s3
