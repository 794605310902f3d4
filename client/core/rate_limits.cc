#include "client/core/rate_limits.h"

#include "common/config/config.h"

namespace cairn::client {

namespace {
// A smaller number is more likely a missing unit, and would make the mount seem to hang.
constexpr uint64_t kLeastBytesPerSec = 64 * kKiB;
constexpr uint64_t kMostBytesPerSec = 1024 * kGiB;
constexpr uint64_t kMostRequestsPerSec = 1'000'000'000;

Result<void> checkByteRate(const std::string& name, uint64_t rate) {
  if (rate == 0 || (rate >= kLeastBytesPerSec && rate <= kMostBytesPerSec)) return {};
  return fail(Errc::kInvalid, "a " + name + " limit of " + formatBytes(rate) +
                                  " a second is out of bounds; give 64KiB to 1TiB, or 0 for none");
}
}  // namespace

void ClusterLimits::take(std::string_view name, const std::string& value) {
  const auto setting = settingNamed(name);
  Config parsed;
  if (!setting || !parsed.replace(**setting, value)) return;
  const auto count = [&] { return static_cast<uint64_t>(parsed.integer(name)); };
  if (name == "client.read_limit") data.readBytesPerSec = parsed.bytes(name);
  if (name == "client.write_limit") data.writeBytesPerSec = parsed.bytes(name);
  if (name == "client.iops_limit") data.requestsPerSec = count();
  if (name == "client.metadata_limit") metadataPerSec = count();
}

Result<void> checkLimits(const RateLimits& limits) {
  TRY(checkByteRate("read", limits.readBytesPerSec));
  TRY(checkByteRate("write", limits.writeBytesPerSec));
  if (limits.requestsPerSec <= kMostRequestsPerSec) return {};
  return fail(Errc::kInvalid, "a limit of " + std::to_string(limits.requestsPerSec) +
                                  " requests a second is out of bounds; give at most " +
                                  std::to_string(kMostRequestsPerSec) + ", or 0 for none");
}

}  // namespace cairn::client
