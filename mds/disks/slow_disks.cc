#include "mds/disks/slow_disks.h"

#include <algorithm>

namespace cairn::mds {
namespace {

constexpr uint64_t kSlowDiskFactor = 5;
constexpr uint64_t kSlowSsdUs = 20'000, kSlowHddUs = 100'000;
constexpr size_t kDisksToCompare = 3;
constexpr Duration kSlowDiskAfter = 5min;

}  // namespace

void SlowDisks::judge(const std::vector<Sample>& samples, TimePoint now) {
  std::map<schema::DeviceClass, std::vector<uint64_t>> times;
  for (const Sample& s : samples)
    if (s.serviceUs != 0 && s.deviceClass != schema::DeviceClass::CLOUD)
      times[s.deviceClass].push_back(s.serviceUs);
  for (auto& [deviceClass, all] : times) std::ranges::sort(all);
  std::map<OsdId, Finding> suspects;
  for (const Sample& s : samples) {
    const std::vector<uint64_t>& all = times[s.deviceClass];
    if (all.size() < kDisksToCompare) continue;
    const uint64_t usualUs = all[all.size() / 2];
    const uint64_t leastUs = s.deviceClass == schema::DeviceClass::HDD ? kSlowHddUs : kSlowSsdUs;
    if (s.serviceUs < leastUs || s.serviceUs / kSlowDiskFactor < usualUs) continue;
    const auto old = suspects_.find(s.osd);
    suspects[s.osd] = {old == suspects_.end() ? now : old->second.since, usualUs};
  }
  suspects_ = std::move(suspects);
  judgedAt_ = now;
}

const SlowDisks::Finding* SlowDisks::find(OsdId osd) const {
  const auto found = suspects_.find(osd);
  if (found == suspects_.end() || judgedAt_ - found->second.since < kSlowDiskAfter) return nullptr;
  return &found->second;
}

}  // namespace cairn::mds
